/** The live list of requests, and beside it the open one. */
import { signal } from '@preact/signals';
import type { InspectionRecord } from '../data/records.ts';
import type { StoryRow } from '../data/story-rows.ts';
import {
  ClockTime,
  CutOff,
  Empty,
  Held,
  NodeName,
  Panel,
  Pause,
  Segments,
  Steady,
  duration,
  moveFocus,
} from './bits.tsx';
import {
  chooseSample,
  frozenStories,
  absenceOf,
  isSilent,
  nodes,
  playhead,
  recording,
  sampleEvery,
  selectedCause,
  stories,
  tick,
} from './store.ts';
import { Story, selectStory } from './story.tsx';
import { keysText, plainOutcome } from '../data/words.ts';

const ROWS_MAX = 200;
const WHYS = ['all', 'slow', 'failed', 'siblings'] as const;

const text = signal('');
const why = signal<(typeof WHYS)[number]>('all');
const held = signal<readonly StoryRow[] | undefined>(undefined);

export const Requests = () => {
  // Reading the tick subscribes to the plain collections behind it.
  void tick.value;
  const known = [...(frozenStories.value ?? held.value ?? stories.values())]
    .filter(({ startMs }) => startMs <= playhead.value)
    // Batches are no requests, and a replica's part may arrive first.
    .filter(({ summary, records }) => summary !== undefined || records.some(isArrival))
    .sort((a, b) => b.startMs - a.startMs);
  const rows = known.map(rowView).filter(matches);
  const cause = selectedCause.value;
  const selected = cause === undefined ? undefined : stories.get(cause);
  return (
    <div class={`split ${cause === undefined ? '' : 'has-detail'}`}>
      <Panel
        name="requests"
        title={
          <>
            Requests
            <Held held={held} />
          </>
        }
        aside={
          <>
            <input
              class="filter"
              type="search"
              placeholder="filter   /"
              value={text.value}
              onInput={(event) => (text.value = event.currentTarget.value)}
              aria-label="filter requests"
            />
            <Segments
              label="which requests"
              all={WHYS}
              chosen={why.value}
              choose={(to) => (why.value = to)}
            />
            <Pause frozen={frozenStories} rows={() => stories.values()} />
          </>
        }
      >
        {rows.length === 0 ? <NoRequests /> : <RequestTable rows={rows} />}
      </Panel>
      {selected !== undefined ? (
        <Story row={selected} title={<Title row={selected} />} />
      ) : cause !== undefined ? (
        <Panel
          name="story"
          title={`Request ${cause}`}
          aside={<button onClick={() => selectStory(undefined)}>close</button>}
        >
          <Empty title="No node knows this request">
            Only requests that were slow, failed or found siblings are kept, and only the latest of
            those.
          </Empty>
        </Panel>
      ) : null}
    </div>
  );
};

const Title = ({ row }: { readonly row: StoryRow }) => {
  const { operation, key } = rowView(row);
  return (
    <>
      {operation} <code>{key}</code>
    </>
  );
};

const NoRequests = () =>
  text.value !== '' || why.value !== 'all' ? (
    <Empty title="No request matches">Change the filter, or wait for one.</Empty>
  ) : (
    <Empty title="No request yet">
      {sampleEvery.value === 1
        ? 'Every request is recorded; send one: '
        : sampleEvery.value === 0
          ? 'Every slow or failed request is recorded. '
          : `One in ${sampleEvery.value} requests is recorded, and every slow or failed one. `}
      <code>coterie put cart:alice milk</code>
      {sampleEvery.value === 1 ? null : (
        <button onClick={() => chooseSample(1)}>Record every request</button>
      )}
    </Empty>
  );

type RowView = {
  readonly cause: string;
  readonly startMs: number;
  readonly operation: string;
  readonly key: string;
  readonly node: string;
  readonly replyMs: number | undefined;
  readonly outcome: string;
  readonly why: string;
};

const rowView = ({ cause, summary, records, startMs }: StoryRow): RowView => {
  const asked = records.find(isArrival);
  const { key = '', keys = 1 } = summary ?? asked?.facts ?? {};
  const node = summary?.node ?? asked?.node ?? cause.split('.')[0]!;
  return {
    cause,
    startMs,
    operation: summary?.command ?? summary?.machine ?? asked?.what ?? '?',
    key: keysText(String(key), Number(keys)),
    node,
    replyMs: summary?.replyMs,
    outcome: summary?.outcome ?? unanswered(node, startMs),
    why: summary?.why ?? 'sampled',
  };
};

const unanswered = (node: string, startMs: number): string => {
  if (recording.value !== undefined) return 'under way';
  if (isSilent(node)) return `its node is ${absenceOf(node)}`;
  const life = nodes.value.get(node)?.gauges.actors.find(({ actor }) => actor === 'node');
  return life !== undefined && life.bornAtMs > startMs ? 'its node restarted' : 'under way';
};

const isArrival = ({ type }: InspectionRecord): boolean => type === 'asked';

const matches = (row: RowView): boolean => {
  if (why.value !== 'all' && row.why !== why.value) return false;
  const wanted = text.value.toLowerCase();
  return [row.key, row.node, plainOutcome(row.outcome), row.operation].some((each) =>
    each.toLowerCase().includes(wanted),
  );
};

/** `wide` columns are hidden on a phone, and beside an open request so is the outcome. */
const RequestTable = ({ rows }: { readonly rows: readonly RowView[] }) => (
  <Steady held={held} rows={() => stories.values()}>
    <table class="rows">
      <thead>
        <tr>
          <th class="wide">time</th>
          <th>operation</th>
          <th>key</th>
          <th class="wide">node</th>
          <th class="number">reply</th>
          <th class="outcome">outcome</th>
        </tr>
      </thead>
      <tbody>
        {rows.slice(0, ROWS_MAX).map((row) => (
          <tr
            key={row.cause}
            data-cause={row.cause}
            tabIndex={0}
            aria-selected={row.cause === selectedCause.value}
            onClick={() => selectStory(row.cause)}
            onKeyDown={(event) => {
              if (event.key === 'Enter') selectStory(row.cause);
              moveFocus(event);
            }}
          >
            <td class="mono wide">
              <ClockTime atMs={row.startMs} />
            </td>
            <td class="operation">{row.operation}</td>
            <td class="key">{row.key}</td>
            <td class="wide">
              <NodeName id={row.node} />
            </td>
            <td class={`number mono ${row.why}`} title={plainOutcome(row.outcome)}>
              {duration(row.replyMs)}
            </td>
            <td class="outcome">
              {plainOutcome(row.outcome)}{' '}
              {row.why === 'sampled' ? null : <span class={`tag ${row.why}`}>{row.why}</span>}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
    <CutOff found={rows.length} shown={ROWS_MAX} />
  </Steady>
);
