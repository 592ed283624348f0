/** Buttons that break links, disks, clocks and processes of a local cluster. */
import { signal } from '@preact/signals';
import { isCutBySite } from '../data/site-figures.ts';
import type { Fault, FaultsView, Operation } from '../data/records.ts';
import { Empty, NodeName, Panel } from './bits.tsx';
import { breakIt, nextId, operate, processOf, serving, trouble } from './hands.ts';
import type { Written } from './hands.ts';
import { Sites, siteOf } from './sites.tsx';
import { openStory } from './story.tsx';
import { isSilent, memberIds, nodes, recording, stories, tick, welcome } from './store.ts';
import { SceneList } from './tour.tsx';

const DELAYS = [0, 20, 100, 500] as const;
const SKEWS = [0, 60_000, -60_000, 3_600_000, -3_600_000] as const;

/** A request of the form. It is pending until it has an answer, or the reason why it has none. */
type Sent = {
  readonly node: string;
  readonly operation: Operation;
  readonly answer?: Written;
  readonly failure?: string;
};

const latest = signal<Sent | undefined>(undefined);
const draft = signal({ key: 'cart:alice', value: 'milk', node: '', isForAll: false });

const faultsOf = (id: string): FaultsView | undefined => nodes.value.get(id)?.gauges.faults;

export const Faults = () => {
  if (recording.value !== undefined) {
    return <Empty title="Faults need a live cluster">This is a recording.</Empty>;
  }
  if (welcome.value?.mayFault !== true) {
    return (
      <Empty title="Faults are off on this node">
        <code>npm start</code> allows them, and <code>coterie cluster --allow-faults</code>. Never
        where the data matters.
      </Empty>
    );
  }
  const ids = memberIds.value;
  return (
    <div class="split faults-view">
      <div class="column">
        <Panel name="processes" title="Nodes">
          {trouble.value === undefined ? null : (
            <p class="note" role="alert">
              {trouble.value}
            </p>
          )}
          <div class="scroll">
            <table class="matrix">
              <thead>
                <tr>
                  <th>node</th>
                  <th colSpan={2}>process</th>
                  <th>disk delay</th>
                  <th>clock</th>
                </tr>
              </thead>
              <tbody>
                {ids.map((id) => (
                  <NodeRow id={id} />
                ))}
              </tbody>
            </table>
          </div>
          <p class="pad">
            <button onClick={() => void run(serving(), { type: 'add', node: nextId() })}>
              start {nextId()} and let it join
            </button>
          </p>
        </Panel>
        <Sites />
        <Panel name="links" title="Links between nodes">
          <Links ids={ids} />
        </Panel>
      </div>
      <div class="column">
        <Panel name="scenes" title="Guided tour: five scenes on this cluster">
          <SceneList />
        </Panel>
        <Panel name="write" title="One request, recorded on every node it touches">
          <RequestForm ids={ids} />
        </Panel>
      </div>
    </div>
  );
};

/** The panel shows refusals, so nothing is thrown. */
const run = (node: string, fault: Fault): Promise<void> =>
  breakIt(node, fault).catch(() => undefined);

const NodeRow = ({ id }: { readonly id: string }) => {
  const state = processOf(id);
  const own = id === serving();
  const faults = faultsOf(id);
  const process = (type: 'kill' | 'pause' | 'resume' | 'restart' | 'wipe') => () =>
    void run(serving(), { type, node: id });
  const wipe = (): void => {
    if (confirm(`Erase all data of ${id}? Whatever no other node holds is lost.`))
      process('wipe')();
  };
  const external = state === 'external';
  const byHand = external
    ? 'coterie cluster did not start this node, so stop it from its own terminal'
    : undefined;
  const notHere = own ? "this node serves the page, so use another node's inspector" : byHand;
  const dead = state === 'dead';
  return (
    <tr data-process={id} data-state={state}>
      <th>
        <NodeName id={id} />
      </th>
      <td>
        <span class={`tag ${dead ? 'failed' : state === 'running' || external ? 'ok' : 'slow'}`}>
          {external ? 'started by hand' : dead ? 'down' : (state ?? 'not managed')}
        </span>
      </td>
      <td>
        <span class="buttons">
          {dead ? (
            <button class="primary" onClick={process('restart')}>
              start
            </button>
          ) : (
            <button
              class="danger"
              disabled={own || external || state === undefined}
              title={notHere}
              onClick={process('kill')}
            >
              kill
            </button>
          )}
          {state === 'paused' ? (
            <button class="primary" onClick={process('resume')}>
              resume
            </button>
          ) : (
            <button
              disabled={own || state !== 'running'}
              title={notHere ?? 'SIGSTOP: alive, and silent'}
              onClick={process('pause')}
            >
              pause
            </button>
          )}
          <button
            disabled={state !== 'running'}
            title="SIGKILL, then start on the same data"
            onClick={process('restart')}
          >
            restart
          </button>
          <button
            class="danger"
            disabled={own || external || state === undefined}
            title={notHere ?? 'kill it, empty its disk, start it'}
            onClick={wipe}
          >
            wipe
          </button>
        </span>
      </td>
      <td>
        <Amount
          label={`disk of ${id}`}
          ms={dead ? undefined : faults?.diskDelayMs}
          choices={DELAYS}
          textOf={delayText}
          choose={(delayMs) => void run(id, { type: 'slow-disk', delayMs })}
        />
      </td>
      <td>
        <Amount
          label={`clock of ${id}`}
          ms={dead ? undefined : faults?.skewMs}
          choices={SKEWS}
          textOf={skewText}
          choose={(skewMs) => void run(id, { type: 'skew', skewMs })}
        />
      </td>
    </tr>
  );
};

/** The size of a fault. `coterie fault` may have set one that is none of the `choices`. */
const Amount = (props: {
  readonly label: string;
  /** Undefined if the node takes no faults. */
  readonly ms: number | undefined;
  readonly choices: readonly number[];
  readonly textOf: (ms: number) => string;
  readonly choose: (ms: number) => void;
}) => (
  <select
    aria-label={props.label}
    disabled={props.ms === undefined}
    value={String(props.ms ?? 0)}
    onChange={({ currentTarget }) => props.choose(Number(currentTarget.value))}
  >
    {[...new Set([...props.choices, props.ms ?? 0])].map((ms) => (
      <option key={ms} value={String(ms)}>
        {props.textOf(ms)}
      </option>
    ))}
  </select>
);

const UNITS = [
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const;

/** In the largest unit that needs no rounding. */
const exactText = (ms: number): string => {
  const [unit, size] = UNITS.find(([, each]) => ms % each === 0) ?? ['ms', 1];
  return `${ms / size} ${unit}`;
};

const delayText = (ms: number): string => (ms === 0 ? 'none' : exactText(ms));

const skewText = (ms: number): string =>
  ms === 0 ? 'correct' : `${exactText(Math.abs(ms))} ${ms > 0 ? 'ahead' : 'behind'}`;

/** A cut is made at one end and works both ways. */
const Links = ({ ids }: { readonly ids: readonly string[] }) => {
  const pairs = ids.flatMap((a, i) => ids.slice(i + 1).map((b) => [a, b] as const));
  if (pairs.length === 0) return <Empty title="One node has no links" />;
  const cutSites = faultsOf(serving())?.cutSites ?? [];
  return (
    <ul class="links">
      {pairs.map(([a, b]) => {
        const cutAt = [a, b].filter((id) => faultsOf(id)?.cutTo.includes(id === a ? b : a));
        const cut = cutAt.length > 0;
        const isBySite = isCutBySite(cutSites, siteOf(a), siteOf(b));
        const toggle = (): void => {
          // At the node that serves this page if possible, so that the page can heal it.
          const at = cut ? cutAt : [b === serving() ? b : a];
          for (const id of at) {
            void run(id, { type: cut ? 'heal' : 'cut', peer: id === a ? b : a });
          }
        };
        return (
          <li
            data-link-of={`${a} ${b}`}
            class={cut || isBySite ? 'cut' : isSilent(a) || isSilent(b) ? 'muted' : ''}
          >
            <NodeName id={a} />
            <span class="wire" aria-hidden="true">
              {cut || isBySite ? '──✕──' : '─────'}
            </span>
            <NodeName id={b} />
            {isBySite ? (
              <small class="muted">site cut off</small>
            ) : (
              <button aria-pressed={cut} onClick={toggle}>
                {cut ? 'heal' : 'cut'}
              </button>
            )}
          </li>
        );
      })}
    </ul>
  );
};

const sendFromForm = (node: string, operation: Operation): void => {
  const pending = { node, operation };
  latest.value = pending;
  const settle = (end: Pick<Sent, 'answer' | 'failure'>): void => {
    if (latest.value === pending) latest.value = { ...pending, ...end };
  };
  operate(node, operation).then(
    (answer) => settle({ answer }),
    (error: Error) => settle({ failure: error.message }),
  );
};

const RequestForm = ({ ids }: { readonly ids: readonly string[] }) => {
  const { key, value, node, isForAll } = draft.value;
  const at = ids.includes(node) ? node : serving();
  const sent = latest.value;
  // A context is valid only for the key that was read.
  const context =
    sent?.answer?.type === 'value' && sent.operation.key === key ? sent.answer.context : undefined;
  const change = (part: Partial<typeof draft.value>): void => {
    draft.value = { ...draft.value, ...part };
  };
  const send = (operation: Operation): void =>
    sendFromForm(at, isForAll ? { ...operation, scope: 'all' } : operation);
  return (
    <form
      class="request-form"
      onSubmit={(event) => {
        event.preventDefault();
        send({ type: 'put', key, value, ...(context === undefined ? {} : { context }) });
      }}
    >
      <label>
        key
        <input value={key} onInput={({ currentTarget }) => change({ key: currentTarget.value })} />
      </label>
      <label>
        value
        <input
          value={value}
          onInput={({ currentTarget }) => change({ value: currentTarget.value })}
        />
      </label>
      <label>
        at
        <select value={at} onChange={({ currentTarget }) => change({ node: currentTarget.value })}>
          {ids.map((id) => (
            <option>{id}</option>
          ))}
        </select>
      </label>
      {siteOf(at) === undefined ? null : (
        <label>
          scope
          <select
            value={isForAll ? 'all' : 'site'}
            onChange={({ currentTarget }) => change({ isForAll: currentTarget.value === 'all' })}
          >
            <option value="site">its site</option>
            <option value="all">all sites</option>
          </select>
        </label>
      )}
      <span class="buttons">
        <button type="button" onClick={() => send({ type: 'get', key })}>
          get
        </button>
        <button class="primary">{context === undefined ? 'put' : 'put with what was read'}</button>
      </span>
      {sent === undefined ? null : <RequestState sent={sent} />}
    </form>
  );
};

const RequestState = ({ sent: { node, operation, answer, failure } }: { readonly sent: Sent }) => (
  <output>
    {operation.type} <code>{operation.key}</code> at {node}:{' '}
    {answer !== undefined ? (
      <Answered written={answer} />
    ) : failure !== undefined ? (
      <>
        <span class="tag failed">no result</span> {failure}
      </>
    ) : (
      <span class="tag">pending</span>
    )}
  </output>
);

const Answered = ({ written }: { readonly written: Written }) => {
  const { type, code, message, values, siblings, cause } = written;
  // The story comes after the answer.
  void tick.value;
  return (
    <>
      {siblings === 0 ? (
        <span class="tag">no value</span>
      ) : (
        <span class={`tag ${type === 'failed' ? 'failed' : 'ok'}`}>{code ?? type}</span>
      )}{' '}
      {message ?? ''}
      {values === undefined
        ? siblings
          ? `${siblings} values`
          : ''
        : values.map((each) => <q>{each}</q>)}{' '}
      <button type="button" disabled={!stories.has(cause)} onClick={() => openStory(cause)}>
        show its steps
      </button>
    </>
  );
};
