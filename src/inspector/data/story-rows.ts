/** The requests that a page lists, each put together from what all nodes told. */
import type { InspectionRecord, Recording, StorySummary } from './records.ts';

/** Of ordinary requests, and as many again of odd ones. */
const ROWS_MAX = 1000;

/** One request over all nodes. */
export type StoryRow = {
  readonly cause: string;
  summary: StorySummary | undefined;
  /** The summaries of its machines, from which `summary` is made. */
  readonly parts: { own?: StorySummary; forward?: StorySummary; allSites?: StorySummary };
  readonly records: InspectionRecord[];
  /** The causes of the reads, writes and rounds that were made for it. */
  readonly batches: Set<string>;
  startMs: number;
};

/**
 * Whether `record` is new to the page; `last` has the latest of each node. A node sends its backlog
 * to every viewer it does not know, which includes a page that reconnects.
 */
export const isNews = (last: Map<string, InspectionRecord>, record: InspectionRecord): boolean => {
  const known = last.get(record.node);
  // After a restart numbers start again, but times go on.
  if (known !== undefined && record.seq <= known.seq && record.atMs <= known.atMs) return false;
  last.set(record.node, record);
  return true;
};

export const takeRecord = (rows: Map<string, StoryRow>, record: InspectionRecord): void => {
  const { cause, atMs } = record;
  if (cause === undefined) return;
  const row = rowOf(rows, cause, atMs);
  row.records.push(record);
  if (record.what === 'batch.started') row.batches.add(String(record.facts?.['story']));
  row.startMs = Math.min(row.startMs, atMs);
};

/** Whether a node was asked for the quorum of its site, for a request that began in another. */
export const isSiteQuestion = ({ type, what }: InspectionRecord): boolean =>
  type === 'heard' && (what === 'site.read' || what === 'site.write');

export const takeStory = (rows: Map<string, StoryRow>, summary: StorySummary): void => {
  const row = rowOf(rows, summary.cause, summary.bornAtMs);
  for (const batch of summary.batches ?? []) row.batches.add(batch);
  if (row.records.some((each) => each.node === summary.node && isSiteQuestion(each))) return;
  const { machine: name, cause } = summary;
  // The read ahead of a put may end after it.
  if (name === 'get' && row.parts.own?.machine === 'put') return;
  // An operation that is passed on has one machine at the client's node, and one where it is applied.
  const isEntry =
    name === 'forward' ||
    ((name === 'operation' || name === 'strong-request') && cause.startsWith(`${summary.node}.`));
  row.parts[isEntry ? 'forward' : name === 'all-sites' ? 'allSites' : 'own'] = summary;
  // One machine tells where the request was coordinated, a later one what its client was told and when.
  const { forward, allSites, own = allSites ?? summary } = row.parts;
  const { node, machine, request } = own;
  row.summary = { ...(forward ?? afterAllSites(own, allSites)), node, machine, request };
};

const afterAllSites = (own: StorySummary, rest: StorySummary | undefined): StorySummary => {
  // An earlier one belongs to the read ahead of a put.
  if (rest?.replyMs === undefined || rest.bornAtMs <= own.bornAtMs) return own;
  return {
    ...own,
    replyMs: rest.bornAtMs + rest.replyMs - own.bornAtMs,
    outcome: rest.why === 'failed' ? rest.outcome : own.outcome,
    why: rest.why === 'sampled' ? own.why : rest.why,
  };
};

/** The nodes that ran a machine for the request, but whose start of it is not in `records`. */
export const unrecordedNodes = (
  { parts }: StoryRow,
  records: readonly InspectionRecord[],
): readonly string[] => {
  const born = new Set(records.filter(({ type }) => type === 'born').map(actorOf));
  const missing = Object.values(parts).filter(
    ({ node, machine, request }) => !born.has(actorOf({ node, actor: `${machine} ${request}` })),
  );
  return [...new Set(missing.map(({ node }) => node))];
};

/** `records`, with `replayed` in place of what remains of the same machines. */
export const withReplayed = (
  records: readonly InspectionRecord[],
  replayed: readonly InspectionRecord[],
): readonly InspectionRecord[] => {
  const actors = new Set(replayed.map(actorOf));
  return [...replayed, ...records.filter((record) => !actors.has(actorOf(record)))];
};

const actorOf = ({ node, actor }: Pick<InspectionRecord, 'node' | 'actor'>): string =>
  `${node} ${actor}`;

/** Each request, followed by its parts. A part that several requests share follows each of them. */
export const nested = (rows: readonly StoryRow[]): readonly (readonly StoryRow[])[] => {
  const byCause = new Map(rows.map((row) => [row.cause, row]));
  const parts = new Set(rows.flatMap(({ batches }) => [...batches]));
  return rows
    .filter(({ cause }) => !parts.has(cause))
    .map((row) => [row, ...[...row.batches].flatMap((cause) => byCause.get(cause) ?? [])]);
};

/**
 * Keeps the latest requests, and the one that is open. Odd ones (slow, failed, with siblings) are
 * counted apart: on a busy cluster the ordinary ones would push them out within seconds.
 */
export const forgetOldest = (rows: Map<string, StoryRow>, open: string | undefined): void => {
  if (rows.size <= ROWS_MAX) return;
  const isOdd = ({ summary }: StoryRow): boolean => (summary?.why ?? 'sampled') !== 'sampled';
  const odd = [...rows.values()].filter(isOdd).length;
  const excess = { odd: odd - ROWS_MAX, ordinary: rows.size - odd - ROWS_MAX };
  for (const [cause, row] of rows) {
    if (excess.odd <= 0 && excess.ordinary <= 0) return;
    const kind = isOdd(row) ? 'odd' : 'ordinary';
    if (excess[kind] > 0 && cause !== open) {
      rows.delete(cause);
      excess[kind] -= 1;
    }
  }
};

/** The recording that a page saves; its title says how many requests lack their events. */
export const exportOf = (
  at: string,
  nodes: readonly string[],
  records: readonly InspectionRecord[],
  stories: readonly StorySummary[],
): Recording => {
  const told = new Set(records.map(({ cause }) => cause));
  const untold = stories.filter(({ cause }) => !told.has(cause)).length;
  const lacking =
    untold === 0 ? '' : `; requests that were not sampled, and so have no events: ${untold}`;
  return {
    format: 'coterie recording 1',
    title: `exported ${at}${lacking}`,
    nodes,
    records,
    stories,
  };
};

const rowOf = (rows: Map<string, StoryRow>, cause: string, startMs: number): StoryRow => {
  const row = rows.get(cause) ?? {
    cause,
    summary: undefined,
    parts: {},
    records: [],
    batches: new Set<string>(),
    startMs,
  };
  rows.set(cause, row);
  return row;
};
