/** Partitions and their owners, what nodes believe of each other, and where one key lives. */
import { PAIRED_NODES_MAX } from '../data/records.ts';
import type { HotKey } from '../data/records.ts';
import { Empty, Health, NodeName, Panel } from './bits.tsx';
import { KeyDetail, lookUp, looked, typed } from './key.tsx';
import { RecordedMoment } from './moment.tsx';
import { Legend, Moves, RingDrawing } from './ring-drawing.tsx';
import { SiteChoice, Sites, shownRing } from './sites.tsx';
import {
  absenceOf,
  isGuest,
  isSilent,
  memberIds,
  nodes,
  recording,
  ring,
  welcome,
} from './store.ts';
import { KeysHidden } from './token.tsx';

export const Ring = () => {
  if (recording.value !== undefined) {
    return <RecordedMoment />;
  }
  const picture = shownRing.value;
  if (picture === undefined) {
    return (
      <Empty title="No ring yet">
        The node that serves this page has not sent its ring: is it joining?
      </Empty>
    );
  }
  return (
    <div class="split ring-view">
      <Panel
        name="ring"
        title={`${picture.owners.length} partitions, N = ${picture.n}`}
        aside={
          <>
            <SiteChoice />
            <form
              class="key-form"
              onSubmit={(event) => {
                event.preventDefault();
                const { key, hex } = looked.value ?? {};
                void lookUp(typed.value, typed.value === key ? hex : undefined);
              }}
            >
              <input
                class="filter"
                type="search"
                placeholder="type a key, Enter   /"
                aria-label="key to look up"
                disabled={isGuest.value}
                value={typed.value}
                onInput={(event) => {
                  typed.value = event.currentTarget.value;
                  if (typed.value === '') void lookUp('');
                }}
              />
            </form>
          </>
        }
      >
        <Moves picture={picture} />
        <RingDrawing picture={picture} />
        <Legend picture={picture} />
      </Panel>
      <div class="column">
        <Sites />
        {looked.value === undefined || isGuest.value ? <HotKeys /> : <KeyDetail />}
        {memberIds.value.length > PAIRED_NODES_MAX ? <Troubled /> : <Members />}
      </div>
    </div>
  );
};

const HotKeys = () => {
  const sums = new Map<string, HotKey>();
  for (const { gauges } of nodes.value.values()) {
    for (const each of gauges.hotKeys) {
      const count = (sums.get(each.hex)?.count ?? 0) + each.count;
      sums.set(each.hex, { ...each, count });
    }
  }
  const hot = [...sums.values()].sort((a, b) => b.count - a.count).slice(0, 8);
  return (
    <Panel
      name="hot"
      title="Hot keys"
      aside={<span class="muted">requests in the last 1–2 min</span>}
    >
      {isGuest.value ? (
        <KeysHidden />
      ) : hot.length === 0 ? (
        <Empty title="No recent requests">
          Keys are counted only while an inspector is open. Type a key to see its position, its
          preference list and what each replica holds.
        </Empty>
      ) : (
        <ul class="hot">
          {hot.map(({ key, hex, count }) => (
            <li>
              <button class="key-link" title={key} onClick={() => void lookUp(key, hex)}>
                {key}
              </button>
              <span
                class="hot-bar"
                style={{ width: `${Math.max(3, (count / hot[0]!.count) * 45)}%` }}
              />
              <span class="muted">{count}</span>
            </li>
          ))}
        </ul>
      )}
    </Panel>
  );
};

/** Of a large cluster: the nodes that are silent, doubted by others, keep hints or see another ring. */
const Troubled = () => {
  const doubts = new Map<string, { down: string[]; suspect: string[] }>();
  for (const { id: from, gauges } of nodes.value.values()) {
    for (const { id, health } of isSilent(from) ? [] : gauges.status.nodes) {
      if (health === 'healthy') continue;
      if (!doubts.has(id)) doubts.set(id, { down: [], suspect: [] });
      doubts.get(id)![health].push(from);
    }
  }
  const rows = memberIds.value.flatMap((id) => {
    const gauges = isSilent(id) ? undefined : nodes.value.get(id)?.gauges;
    const hints = gauges?.status.nodes.find((each) => each.id === id)?.hints ?? 0;
    const isOfRing = gauges?.ringVersion === ring.value?.version;
    return isOfRing && hints === 0 && !doubts.has(id) ? [] : [{ id, gauges, hints, isOfRing }];
  });
  rows.sort((a, b) => Number(doubts.has(b.id)) - Number(doubts.has(a.id)));
  const some = (ids: readonly string[] = []): string =>
    ids.length > 3 ? `${ids.length} nodes` : ids.join(', ');
  const total = memberIds.value.length;
  return (
    <Panel name="members" title={`${total - rows.length} of ${total} nodes have nothing to report`}>
      <div class="scroll">
        <table class="matrix" hidden={rows.length === 0}>
          <thead>
            <tr>
              <th>node</th>
              <th>down for</th>
              <th>suspect for</th>
              <th class="number">keeps hints</th>
              <th>ring version</th>
            </tr>
          </thead>
          <tbody>
            {rows.map(({ id, gauges, hints, isOfRing }) => (
              <tr data-member={id}>
                <th>
                  <NodeName id={id} />
                </th>
                <td>{some(doubts.get(id)?.down)}</td>
                <td>{some(doubts.get(id)?.suspect)}</td>
                <td class="number">{gauges === undefined ? '' : hints}</td>
                <td class={`mono ${isOfRing ? '' : 'disputed'}`}>
                  {gauges?.ringVersion ?? <Health health={absenceOf(id)} />}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </Panel>
  );
};

/** Each row is what one node believes of the others: rows that differ in a column disagree. */
const Members = () => {
  const ids = memberIds.value;
  const belief = (from: string, about: string): string =>
    nodes.value.get(from)?.gauges.status.nodes.find(({ id }) => id === about)?.health ?? 'unknown';
  const disputed = (about: string): boolean =>
    new Set(ids.filter((id) => id !== about && !isSilent(id)).map((id) => belief(id, about))).size >
    1;
  return (
    <Panel name="members" title="Nodes, as each sees the others">
      <div class="scroll">
        <table class="matrix">
          <thead>
            <tr>
              <th>seen by ↓</th>
              {ids.map((id) => (
                <th
                  class={disputed(id) ? 'disputed' : ''}
                  title={disputed(id) ? 'they disagree' : ''}
                >
                  <NodeName id={id} />
                  {disputed(id) ? ' ≠' : ''}
                </th>
              ))}
              <th class="number">keeps hints</th>
              <th>ring version</th>
            </tr>
          </thead>
          <tbody>
            {ids.map((from) => {
              const seen = nodes.value.get(from);
              const own = seen?.gauges.status.nodes.find(({ id }) => id === from);
              return (
                <tr data-member={from}>
                  <th>
                    <NodeName id={from} />
                    {from === welcome.value?.node ? (
                      <small class="muted">serves this page</small>
                    ) : null}
                  </th>
                  {isSilent(from) ? (
                    <td colSpan={ids.length + 2}>
                      <Health health={absenceOf(from)} />{' '}
                      <span class="muted">({from} sends no reports)</span>
                    </td>
                  ) : (
                    <>
                      {ids.map((about) => (
                        <td>
                          {about === from ? (
                            <span class="muted">{own?.state ?? 'joining'}</span>
                          ) : (
                            <Health health={belief(from, about)} />
                          )}
                        </td>
                      ))}
                      <td class="number" data-hints={own?.hints ?? 0}>
                        {own?.hints ?? 0}
                      </td>
                      <td
                        class={`mono ${seen!.gauges.ringVersion === ring.value?.version ? '' : 'disputed'}`}
                      >
                        {seen!.gauges.ringVersion}
                      </td>
                    </>
                  )}
                </tr>
              );
            })}
          </tbody>
        </table>
      </div>
    </Panel>
  );
};
