/** Everything that happened, to filter, pause and export. */
import { signal } from '@preact/signals';
import { idleTicksOf } from '../data/idle-ticks.ts';
import type { LogRow as Row } from './record-history.ts';
import { isLogEvent } from '../data/records.ts';
import type { InspectionRecord, StorySummary } from '../data/records.ts';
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
  factsText,
  moveFocus,
  shortActor,
} from './bits.tsx';
import { spansOf } from '../data/spans.ts';
import { exportOf } from '../data/story-rows.ts';
import { inPlainWords } from '../data/words.ts';
import { withKeptTraces } from './kept-traces.ts';
import { perfettoOf } from './perfetto.ts';
import { openStory } from './story.tsx';
import { droppedTotal, frozen, happened, memberIds, records, stories, tick } from './store.ts';

const ROWS_MAX = 300;
/** The types of records, and what the page calls them. */
const KINDS: Readonly<Record<InspectionRecord['type'], string>> = {
  log: 'log',
  asked: 'request',
  answered: 'reply',
  event: 'event',
  state: 'state',
  sent: 'sent',
  heard: 'received',
  did: 'action',
  born: 'started',
  ended: 'ended',
};

const SCOPES = ['log events', 'actors and requests'] as const;

const scope = signal<(typeof SCOPES)[number]>('log events');
const text = signal('');
const held = signal<readonly Row[] | undefined>(undefined);
const hidden = signal<ReadonlySet<string>>(new Set());
const showsIdleTicks = signal(false);
const isSaving = signal(false);

/** The filter as parts of the page's address, without those that have their defaults. */
export const partsOfLogFilter = (): Record<string, string> => ({
  ...(text.value !== '' && { filter: text.value }),
  ...(scope.value !== 'log events' && { scope: 'all' }),
  ...(hidden.value.size > 0 && { hide: [...hidden.value].join(' ') }),
  ...(showsIdleTicks.value && { idle: 'shown' }),
});

export const filterLog = (parts: URLSearchParams): void => {
  text.value = parts.get('filter') ?? '';
  scope.value = parts.get('scope') === 'all' ? 'actors and requests' : 'log events';
  hidden.value = new Set(parts.get('hide')?.split(' '));
  showsIdleTicks.value = parts.get('idle') === 'shown';
};

export const Log = () => {
  void tick.value;
  const all = frozen.value ?? held.value ?? happened();
  const rows = newest(all);
  const open = ({ cause = '' }: InspectionRecord): void => {
    if (stories.has(cause)) openStory(cause);
  };
  return (
    <Panel
      name="log"
      title={
        <>
          Log
          <Held held={held} />
        </>
      }
      aside={
        <>
          <input
            class="filter"
            type="search"
            placeholder="filter   /"
            aria-label="filter the log"
            value={text.value}
            onInput={(event) => (text.value = event.currentTarget.value)}
          />
          <Pause frozen={frozen} rows={happened} />
          <span class="muted">
            {isSaving.value ? 'collecting the traces…' : 'save all records, unfiltered:'}
          </span>
          <button title="a recording for this page" onClick={() => void save('log', recordingOf)}>
            JSON
          </button>
          <button title="opens in Perfetto" onClick={() => void save('trace', perfettoOf)}>
            Perfetto
          </button>
          <button
            title="requests as spans, to be posted to /v1/traces of a collector"
            onClick={() => void save('spans', spansOf)}
          >
            OTLP
          </button>
        </>
      }
    >
      <div class="aside pad">
        <Segments
          label="scope"
          all={SCOPES}
          chosen={scope.value}
          choose={(it) => (scope.value = it)}
        />
        {droppedTotal.value > 0 ? (
          <span class="muted">
            {droppedTotal.value} records were dropped since this page was opened
          </span>
        ) : null}
      </div>
      {scope.value === 'log events' ? null : <Kinds />}
      {rows.length === 0 ? (
        <NoRows />
      ) : (
        <Steady held={held} rows={happened}>
          <table class="rows log">
            <tbody>
              {rows.slice(0, ROWS_MAX).map((row) =>
                isRecord(row) ? (
                  <tr
                    key={`${row.node} ${row.seq}`}
                    class={`${row.type} ${row.type === 'log' ? row.state : ''}`}
                    tabIndex={stories.has(row.cause ?? '') ? 0 : undefined}
                    onClick={() => open(row)}
                    onKeyDown={(event) => {
                      if (event.key === 'Enter') open(row);
                      moveFocus(event);
                    }}
                  >
                    <WhenAndWhere row={row} />
                    <td>{shortActor(row.actor)}</td>
                    <td class="kind wide">{kindOf(row)}</td>
                    <td>
                      {whatOf(row)}
                      {row.peer === undefined
                        ? ''
                        : ` ${row.type === 'sent' ? '→' : '←'} ${row.peer}`}
                    </td>
                    <td class="muted facts">{factsText(row.facts)}</td>
                  </tr>
                ) : (
                  <tr class="dropped">
                    <WhenAndWhere row={row} />
                    <td colSpan={4}>
                      dropped {row.dropped}: records arrived faster than this page could draw them
                    </td>
                  </tr>
                ),
              )}
            </tbody>
          </table>
          <CutOff found={rows.length} shown={ROWS_MAX} />
        </Steady>
      )}
    </Panel>
  );
};

const Kinds = () => (
  <div class="segments wrap pad" role="group" aria-label="kinds">
    {Object.entries(KINDS).map(([kind, name]) => (
      <button aria-pressed={!hidden.value.has(kind)} onClick={() => toggle(kind)}>
        {name}
      </button>
    ))}
    <button
      aria-pressed={showsIdleTicks.value}
      title="timers and gossip that found nothing to do"
      onClick={() => (showsIdleTicks.value = !showsIdleTicks.value)}
    >
      idle ticks
    </button>
  </div>
);

const NoRows = () => {
  if (scope.value === 'log events') {
    return (
      <Empty title={text.value === '' ? 'No log events yet' : 'No log event matches'}>
        Events such as peer.down appear here. Choose “actors and requests” to see every step.
      </Empty>
    );
  }
  return (
    <Empty title={records.length === 0 ? 'Nothing happened yet' : 'Nothing matches'}>
      {records.length === 0
        ? 'Requests, log lines and the events of actors appear here.'
        : `Change the filter or the kinds${showsIdleTicks.value ? '' : ', or show idle ticks'}.`}
    </Empty>
  );
};

const WhenAndWhere = ({ row }: { readonly row: Row }) => (
  <>
    <td class="mono muted">
      <ClockTime atMs={row.atMs} />
    </td>
    <td>
      <NodeName id={row.node} />
    </td>
  </>
);

const isRecord = (row: Row): row is InspectionRecord => 'seq' in row;

/** Returns one row more than is shown, to tell whether there are more. */
const newest = (all: readonly Row[]): readonly Row[] => {
  const rows: Row[] = [];
  const words = text.value.toLowerCase().match(/\S+/g) ?? [];
  const isOfAll = scope.value !== 'log events';
  const idle = idleTicksOf(isOfAll && !showsIdleTicks.value ? all.filter(isRecord) : []);
  for (let i = all.length - 1; i >= 0 && rows.length <= ROWS_MAX; i--) {
    const row = all[i]!;
    if (!isRecord(row)) {
      // Dropped records match no filter.
      if (isOfAll && words.length === 0 && hidden.value.size === 0) rows.push(row);
    } else if (isOfAll ? !hidden.value.has(row.type) && !idle.has(row) : isLogEvent(row)) {
      if (words.every((word) => lineOf(row).includes(word))) rows.push(row);
    }
  }
  return rows;
};

/** Log lines keep their names, by which users find them in the node's own log. */
const whatOf = ({ type, what }: InspectionRecord): string =>
  type === 'log' ? what : inPlainWords(what);

/** A log line shows its level. */
const kindOf = ({ type, state = '' }: InspectionRecord): string =>
  type === 'log' ? state : KINDS[type];

const lineOf = (row: InspectionRecord): string =>
  `${row.node} ${row.actor} ${kindOf(row)} ${whatOf(row)} ${row.peer ?? ''} ${factsText(row.facts)}`.toLowerCase();

const toggle = (kind: string): void => {
  const next = new Set(hidden.value);
  if (!next.delete(kind)) next.add(kind);
  hidden.value = next;
};

type Format = (records: readonly InspectionRecord[], summaries: readonly StorySummary[]) => object;

const recordingOf: Format = (all, summaries) =>
  exportOf(new Date().toISOString(), memberIds.value, all, summaries);

const save = async (name: string, format: Format): Promise<void> => {
  const summaries = [...stories.values()].flatMap(({ summary }) => summary ?? []);
  if (isSaving.value) return;
  isSaving.value = true;
  const all = await withKeptTraces(happened().filter(isRecord), summaries);
  isSaving.value = false;
  const content = format(all, summaries);
  const link = document.createElement('a');
  link.href = URL.createObjectURL(
    new Blob([JSON.stringify(content)], { type: 'application/json' }),
  );
  link.download = `coterie-${name}.json`;
  link.click();
  URL.revokeObjectURL(link.href);
};
