/** What the page knows: nodes, records and stories, kept from the feed or from a recording. */
import { computed, signal } from '@preact/signals';
import { hexOf } from '../../core/base/ids.ts';
import { measuresOf } from '../data/measures.ts';
import type { Measures } from '../data/measures.ts';
import type {
  Ask,
  FeedMessage,
  Gauges,
  PageMessage,
  Recording,
  RingPicture,
  Tell,
  Verdict,
} from '../data/records.ts';
import { RecordHistory } from './record-history.ts';
import type { LogRow } from './record-history.ts';
import { forgetOldest, takeStory, traceOf } from '../data/story-rows.ts';
import type { StoryRow } from '../data/story-rows.ts';

export type NodeSeen = {
  readonly id: string;
  readonly gauges: Gauges;
  /** Page time when it was last heard, ms. */
  readonly heardAtMs: number;
  readonly history: readonly HistoryPoint[];
};

export type HistoryPoint = {
  readonly atMs: number;
  readonly gauges: Gauges;
  readonly measures: Measures;
};

export type Link = 'connecting' | 'connected' | 'lost';

/** Gauges come twice a second, and live plots show two minutes. */
const HISTORY_MAX = 250;
const HISTORY_MS = 125_000;
/** A message not heard after this long never will be. */
const ARRIVED_MS = 1000;
/** A node not heard for this long is shown as silent. */
export const SILENT_MS = 2500;

export const link = signal<Link>('connecting');
export const welcome = signal<Extract<FeedMessage, { type: 'welcome' }> | undefined>(undefined);
export const recording = signal<Recording | undefined>(undefined);
/** Whether the live cluster is shown without its keys and values. */
export const isGuest = computed(
  (): boolean => welcome.value?.isGuest === true && recording.value === undefined,
);
export const nodes = signal<ReadonlyMap<string, NodeSeen>>(new Map());
export const verdict = signal<Verdict | undefined>(undefined);
export const ring = signal<RingPicture | undefined>(undefined);
const chosenSample = (): string | null => localStorage.getItem('coterie.sample');
export const sampleEvery = signal(Number(chosenSample() ?? 100));
/** Grows when records or stories have changed, at most a few times a second. */
export const tick = signal(0);
export const now = signal(Date.now());
/** The time shown of a recording, ms: what is later has not happened yet. */
export const playhead = signal(Infinity);
export const droppedTotal = signal(0);

/** It goes on collecting while a recording is open. */
const live = new RecordHistory();
/** What the views show: `live`, or the open recording. */
let shown = live;
export let { records, actorRecords, stories } = shown;
/** The rows of the log as they were when somebody paused it. */
export const frozen = signal<readonly LogRow[] | undefined>(undefined);
/** The requests of the list as they were when somebody paused it. */
export const frozenStories = signal<readonly StoryRow[] | undefined>(undefined);
/** The open request. */
export const selectedCause = signal<string | undefined>(undefined);

let knownIds: readonly string[] = [];

/** All nodes of the cluster, those never heard included, by id. */
export const memberIds = computed((): readonly string[] => {
  const replayed = recording.value;
  if (replayed !== undefined) return replayed.nodes;
  const ids = new Set<string>();
  for (const { gauges } of nodes.value.values()) {
    for (const { id } of gauges.status.nodes) ids.add(id);
  }
  // The same list is kept, or all that is coloured by node would be drawn again.
  if (ids.size !== knownIds.length || !knownIds.every((id) => ids.has(id))) {
    knownIds = [...ids].sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  }
  return knownIds;
});

const isUnheard = (id: string): boolean =>
  now.value - (nodes.value.get(id)?.heardAtMs ?? 0) > SILENT_MS;

/** As text, so that the ring is drawn again only when the list changes. */
const downIds = computed((): string => {
  const serving = welcome.value?.node ?? '';
  if (recording.value !== undefined || isUnheard(serving)) return '';
  const { status } = nodes.value.get(serving)!.gauges;
  return status.nodes.map(({ id, health }) => (health === 'down' ? ` ${id} ` : '')).join('');
});

/** By the failure detector of the node that serves the page. */
export const isDown = (id: string): boolean => downIds.value.includes(` ${id} `);

/** Whether the page has no current report of a node. */
export const isSilent = (id: string): boolean => isDown(id) || isUnheard(id);

/** What such a node is called. One that is up sends no reports if its admin port is off. */
export const absenceOf = (id: string): string => (isDown(id) ? 'down' : 'silent');

/** From the palette of Okabe and Ito, which the colour-blind can tell apart. */
const COLOURS = ['c0', 'c1', 'c2', 'c3', 'c4', 'c5', 'c6'] as const;
export const colourOf = (node: string | undefined): string => {
  const index = node === undefined ? -1 : memberIds.value.indexOf(node);
  return index < 0 ? 'c-none' : COLOURS[index % COLOURS.length]!;
};

let socket: WebSocket | undefined;
let asked = 0;
let pauseMs = 250;
let changed = false;
/** The latest gauges; copied to `nodes` a few times a second, as each change redraws all. */
const told = new Map<string, NodeSeen>();
let gaugesChanged = false;
/** Each gets its answer, or undefined if the connection breaks first. */
const waiting = new Map<number, (tell: Tell | undefined) => void>();

/** An address beside the page's script, under whatever path a proxy serves that. */
export const urlOf = (name: string): string => new URL(name, import.meta.url).href;

/** Another path of this origin may lead to another cluster, which must not be sent the token. */
const TOKEN_ITEM = `coterie.token ${urlOf('.')}`;

/** The token is kept for this tab only. A cookie would be sent to every port of this host. */
export const savedToken = (): string => sessionStorage.getItem(TOKEN_ITEM) ?? '';

/** Loads the page again, since the records that it holds have no keys. */
export const signIn = (token: string): void => {
  sessionStorage.setItem(TOKEN_ITEM, token);
  location.reload();
};

/** The question was sent, so the node may have acted on it. */
class Unanswered extends Error {}

export const connect = (): void => {
  const token = hexOf(new TextEncoder().encode(savedToken()));
  const protocols = token === '' ? [] : [`bearer.${token}`];
  const ws = new WebSocket(urlOf('feed').replace('http', 'ws'), protocols);
  socket = ws;
  ws.onopen = () => send({ type: 'watch', sampleEvery: sampleEvery.value });
  ws.onmessage = ({ data }) => hear(JSON.parse(String(data)) as FeedMessage);
  ws.onclose = () => {
    link.value = 'lost';
    for (const answer of waiting.values()) answer(undefined);
    waiting.clear();
    setTimeout(connect, pauseMs);
    pauseMs = Math.min(4000, pauseMs * 2);
  };
};

/** Asks `node`; rejects with its reason if it refuses, or after `patienceMs`. */
export const ask = <T>(node: string, question: Question, patienceMs = 5000): Promise<T> =>
  new Promise((resolve, reject) => {
    if (socket?.readyState !== WebSocket.OPEN) {
      reject(new Error('not connected'));
      return;
    }
    const id = ++asked;
    const timer = setTimeout(() => {
      waiting.delete(id);
      reject(new Unanswered(`${node} ${isDown(node) ? 'is down' : 'did not answer'}`));
    }, patienceMs);
    waiting.set(id, (tell) => {
      clearTimeout(timer);
      waiting.delete(id);
      if (tell === undefined) reject(new Unanswered('the connection broke'));
      else if (tell.type === 'answer') resolve(tell.answer as T);
      else reject(new Error(tell.type === 'refused' ? tell.reason : 'no answer'));
    });
    send({ type: 'ask', node, ask: { ...question, id } as Ask });
  });

/** Like `ask`, for a write, which may have been applied although it has no answer. */
export const askToWrite: typeof ask = <T>(...args: Parameters<typeof ask>): Promise<T> =>
  ask<T>(...args).catch((error: unknown) => {
    if (!(error instanceof Unanswered)) throw error;
    throw new Error(`It may or may not have been written: ${error.message}`, { cause: error });
  });

type Question = Ask extends infer A ? (A extends { id: number } ? Omit<A, 'id'> : never) : never;

/** Remembers the choice for the next visit. */
export const chooseSample = (every: number): void => {
  localStorage.setItem('coterie.sample', String(every));
  watch(every);
};

const watch = (every: number): void => {
  sampleEvery.value = every;
  send({ type: 'watch', sampleEvery: every });
};

const switchTo = (history: RecordHistory): void => {
  shown = history;
  ({ records, actorRecords, stories } = shown);
  frozen.value = undefined;
  frozenStories.value = undefined;
  selectedCause.value = undefined;
  tick.value += 1;
};

export const openRecording = (opened: Recording): void => {
  const history = new RecordHistory();
  const sorted = [...opened.records].sort((a, b) => a.atMs - b.atMs);
  for (const record of sorted) history.take(record);
  for (const story of opened.stories) takeStory(history.stories, story);
  switchTo(history);
  recording.value = opened;
  playhead.value = opened.broken?.atMs ?? sorted.at(-1)?.atMs ?? 0;
};

export const closeRecording = (): void => {
  recording.value = undefined;
  playhead.value = Infinity;
  switchTo(live);
  if (socket === undefined) connect();
};

/** What has happened by the playhead, oldest first; everything on a live cluster. */
export const happened = (): readonly LogRow[] => {
  const end = playhead.value;
  // A click can draw the log between the arrival of records and the next tick.
  if (changed) live.sort();
  if (end === Infinity) return records;
  let [low, high] = [0, records.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (records[middle]!.atMs > end) high = middle;
    else low = middle + 1;
  }
  return records.slice(0, low);
};

/**
 * Nodes whose records reach from before `cause` until all its messages must have arrived. None if
 * records were dropped, since then nothing is certain.
 */
export const tellingSince = (cause: string): readonly string[] => {
  if (records.some((each) => 'dropped' in each)) return [];
  const { startMs = 0 } = stories.get(cause) ?? {};
  const sinceMs = Math.max(...traceOf(stories, cause).map(({ atMs }) => atMs)) + ARRIVED_MS;
  const telling = new Set(records.flatMap(({ atMs, node }) => (atMs > sinceMs ? node : [])));
  return [...telling].filter((node) => (shown.completeSinceMs.get(node) ?? Infinity) <= startMs);
};

const send = (message: PageMessage): void => {
  if (socket?.readyState === WebSocket.OPEN) socket.send(JSON.stringify(message));
};

const hear = (message: FeedMessage): void => {
  if (message.type === 'welcome') {
    // The token has been revoked or granted meanwhile, so what is shown is not for this viewer.
    if (welcome.value && welcome.value.isGuest !== message.isGuest) return location.reload();
    // Not when the socket opened: one viewer too many is sent away after that.
    link.value = 'connected';
    pauseMs = 250;
    welcome.value = message;
    // A cluster to play with has few requests, so record them all.
    if (message.mayFault && chosenSample() === null && sampleEvery.value !== 1) watch(1);
    return;
  }
  const { node, tell } = message;
  switch (tell.type) {
    case 'gauges':
      if (tell.verdict !== undefined) verdict.value = tell.verdict;
      return hearGauges(node, tell.gauges);
    case 'answer':
    case 'refused':
      return waiting.get(tell.id)?.(tell);
    case 'records': {
      send({ type: 'taken', records: tell.records.length });
      live.hear(node, tell);
      forgetOldest(live.stories, selectedCause.value);
      droppedTotal.value += tell.dropped;
      changed = true;
      return;
    }
  }
};

/** The cluster of the node that serves this page. */
let cluster = '';

const hearGauges = (id: string, gauges: Gauges): void => {
  if (id === welcome.value?.node && gauges.status.cluster !== '') {
    // After a broken connection another cluster has this address: nothing shown so far is of it.
    if (cluster !== '' && cluster !== gauges.status.cluster) return location.reload();
    cluster = gauges.status.cluster;
  }
  const seen = told.get(id);
  const point = { atMs: Date.now(), gauges, measures: measuresOf(gauges) };
  const recent = (seen?.history ?? []).filter(({ atMs }) => point.atMs - atMs < HISTORY_MS);
  const history = [...recent.slice(1 - HISTORY_MAX), point];
  told.set(id, { id, gauges, heardAtMs: Date.now(), history });
  gaugesChanged = true;
  if (id === welcome.value?.node) {
    // A node that has left is gone, not silent.
    const members = new Set<string>(gauges.status.nodes.map((each) => each.id));
    for (const each of told.keys()) if (!members.has(each)) told.delete(each);
    if (ring.value?.version !== gauges.ringVersion) void refreshRing(id);
  }
};

let refreshing = false;
const refreshRing = async (node: string): Promise<void> => {
  if (refreshing) return;
  refreshing = true;
  try {
    ring.value = await ask<RingPicture>(node, { type: 'ring' });
  } catch {
    // The next gauges ask again.
  } finally {
    refreshing = false;
  }
};

setInterval(() => {
  now.value = Date.now();
  if (gaugesChanged) {
    gaugesChanged = false;
    nodes.value = new Map(told);
  }
  if (!changed) return;
  changed = false;
  live.sort();
  if (shown === live) tick.value += 1;
}, 200);
