/** Turns the records of one request into the steps of a diagram: who did what when and where. */
import type { Facts, InspectionRecord, TakenTransition } from './records.ts';
import { inPlainWords, plainOutcome } from './words.ts';

export type Step = {
  /** Milliseconds since the request began, on the coordinator's clock. */
  readonly atMs: number;
  /** When it arrived, for arrows. */
  readonly endMs?: number;
  readonly kind: 'born' | 'ended' | 'arrow' | 'reply-arrow' | 'state' | 'timer' | 'did' | 'event';
  /** `client` or a node. */
  readonly from: string;
  readonly to?: string;
  /** The name in the record, and the text that is shown for it. */
  readonly what: string;
  readonly label: string;
  /** The machine this is about: `put 17`. */
  readonly actor: string;
  readonly state?: string;
  readonly taken?: readonly TakenTransition[];
  readonly facts?: Facts;
  /** How often in a row, if more than once. */
  readonly times?: number;
  /** Drawn as known: both ends told · assumed: only one did · lost: sent and never heard. */
  readonly certainty: 'known' | 'assumed' | 'lost';
};

export const CLIENT = 'client';

/** The events that a replica's answer can become at the coordinator. */
const ANSWERS: Readonly<Record<string, readonly string[]>> = {
  written: ['replica.acked'],
  answer: ['replica.answered'],
  refused: ['replica.refused'],
  forwarded: ['put.answered'],
  operated: ['operation.answered'],
  'strong.seen': ['acceptor.seen'],
  'strong.promised': ['acceptor.promised'],
  'strong.accepted': ['acceptor.accepted'],
  'strong.objected': ['acceptor.objected'],
  'strong.reply': ['strong.answered'],
  'site.answer': ['site.answered', 'replica.refused'],
};

/** The messages that the sender records under another name. */
const HEARD_AS: Readonly<Record<string, readonly string[]>> = {
  repair: ['write'],
  'pass on': ['write'],
  'ask site': ['site.read', 'site.write'],
};

const isHeardAs = (said: string, heard: string): boolean =>
  HEARD_AS[said]?.includes(heard) ?? said === heard;

/** For each message that arrived, the record of its arrival. Repeated messages pair up in order. */
type Arrivals = ReadonlyMap<InspectionRecord, InspectionRecord>;

const arrivalsIn = (records: readonly InspectionRecord[]): Arrivals => {
  const arrivals = new Map<InspectionRecord, InspectionRecord>();
  const unpaired = new Set(records);
  for (const said of records) {
    if (said.type !== 'sent') continue;
    const heard = records.find((each) => unpaired.has(each) && isHearing(said, each));
    if (heard === undefined) continue;
    unpaired.delete(heard);
    arrivals.set(said, heard);
  }
  return arrivals;
};

/**
 * Milliseconds to add to each node's times so that nothing is heard before it was said. The clock of
 * the first of `nodes` is the reference.
 */
const clockOffsets = (nodes: Iterable<string>, arrivals: Arrivals): ReadonlyMap<string, number> => {
  const offsets = new Map<string, number>();
  for (const node of nodes) {
    let [least, most] = [-Infinity, Infinity];
    for (const [said, heard] of arrivals) {
      const tookMs = heard.atMs - said.atMs;
      const [sender, receiver] = [offsets.get(said.node), offsets.get(heard.node)];
      if (heard.node === node && sender !== undefined) least = Math.max(least, sender - tookMs);
      if (said.node === node && receiver !== undefined) most = Math.min(most, receiver + tookMs);
    }
    const nearestToZero = Math.min(Math.max(least, 0), most);
    const isSkewed = nearestToZero !== 0 && Number.isFinite(least + most);
    offsets.set(node, isSkewed ? (least + most) / 2 : nearestToZero);
  }
  return offsets;
};

const isAnswer = (said: InspectionRecord, heard: InspectionRecord): boolean =>
  heard.type === 'event' &&
  heard.node === said.peer &&
  ANSWERS[said.what]?.includes(heard.what) === true &&
  heard.facts !== undefined &&
  // The event for a proposer's reply does not name its sender.
  (heard.facts['node'] === said.node || said.what === 'strong.reply') &&
  // For a forwarded put, `durable` lists nodes.
  (typeof heard.facts['durable'] !== 'boolean' ||
    heard.facts['durable'] === said.facts?.['durable']);

/** A put that has its quorum ends once each replica has acknowledged, and records no second ack. */
const isSurplusAck = (said: InspectionRecord, records: readonly InspectionRecord[]): boolean => {
  if (said.what !== 'written' || said.facts?.['durable'] !== true) return false;
  const coordinator = records.filter(({ node }) => node === said.peer);
  return (
    coordinator.some(({ what, facts }) => what === 'reply' && facts?.['outcome'] === 'applied') &&
    coordinator.some(({ what, facts }) => what === 'replica.acked' && facts?.['node'] === said.node)
  );
};

/** Whether the records of a request include its start, on the node that its client asked. */
export const hasBeginning = (records: readonly InspectionRecord[]): boolean =>
  records.some(({ type, node, cause }) => type === 'born' && cause?.startsWith(`${node}.`));

/** `unsorted`: records of one cause. `telling`: nodes that have reported all they heard of it. */
export const stepsOf = (
  unsorted: readonly InspectionRecord[],
  telling: Iterable<string> = [],
): readonly Step[] => {
  const records = [...unsorted].sort((a, b) => a.atMs - b.atMs || a.seq - b.seq);
  const births = records.findIndex(({ type }) => type === 'born');
  const first = records[Math.max(births, 0)];
  if (first === undefined) return [];
  const arrivals = arrivalsIn(records);
  const offsets = clockOffsets(new Set([first, ...records].map(({ node }) => node)), arrivals);
  const time = (record: InspectionRecord): number =>
    record.atMs + (offsets.get(record.node) ?? 0) - first.atMs;
  const tellers = new Set(telling);
  // Until the request has ended, messages may still arrive. A node that was not recording when it began
  // the request does not tell what arrived.
  const over = hasBeginning(records) && records.some(({ type }) => type === 'ended');
  const refused = new Set(
    records.flatMap(({ type, what, actor }) =>
      type === 'ended' && what === 'refused' ? actor : [],
    ),
  );
  // Nobody awaits their answers, so nobody records the arrival.
  const unawaited = new Set(
    records.flatMap(({ type, what, peer }) =>
      type === 'sent' && (what === 'repair' || what === 'pass on') ? peer : [],
    ),
  );
  const used = new Set(arrivals.values());
  const steps: Step[] = [];
  // Earlier replies go to the next coordinator: after a read ahead, or before the other sites are asked.
  const replies = records.filter(
    ({ type, what, node }) => type === 'did' && what === 'reply' && node === first.node,
  );
  let entry: string | undefined;
  for (const record of records) {
    if (used.has(record)) continue;
    const { node, actor, what, type, facts, peer } = record;
    const base = { atMs: time(record), from: node, actor, what, certainty: 'known' as const };
    const shown = facts === undefined ? {} : { facts };
    if (type === 'born') {
      if (entry === undefined) {
        entry = node;
        const label = facts?.['hedgeFor'] === undefined ? what : `${what} · hedged`;
        steps.push({ ...base, ...shown, kind: 'arrow', from: CLIENT, to: node, label });
      }
      if (refused.has(actor)) continue;
      steps.push({ ...base, ...shown, kind: 'born', label: `${what} coordinator` });
    } else if (type === 'ended') {
      const label = refused.has(actor) ? 'refused without a coordinator' : `coordinator ${what}`;
      steps.push({ ...base, kind: 'ended', label });
    } else if (type === 'state') {
      steps.push({
        ...base,
        ...shown,
        kind: 'state',
        label: inPlainWords(what),
        state: record.state ?? what,
        ...(record.taken && { taken: record.taken }),
      });
    } else if (entry !== undefined && record === replies.at(-1)) {
      const label = outcomeOf(replies);
      steps.push({ ...base, ...shown, kind: 'reply-arrow', to: CLIENT, label });
    } else if (type === 'did')
      steps.push({ ...base, ...shown, kind: 'did', label: inPlainWords(what) });
    else if (type === 'sent' && peer !== undefined) {
      const heard = arrivals.get(record);
      // The pages of scans and ranges are asked for without a cause, so no replica records that.
      const isTold =
        what !== 'list' && what !== 'read rows' && (what !== 'written' || !unawaited.has(node));
      // A round ends with its majority, and does not record the later votes.
      const isLateVote = actor === 'replica' && what.startsWith('strong.');
      const lost =
        over && isTold && !isLateVote && tellers.has(peer) && !isSurplusAck(record, records);
      const certainty = heard !== undefined ? 'known' : lost ? 'lost' : 'assumed';
      const kind = ANSWERS[what] === undefined ? 'arrow' : 'reply-arrow';
      steps.push({
        ...base,
        ...shown,
        ...(what.startsWith('strong.') && { facts: { ...heard?.facts, ...facts } }),
        kind,
        to: peer,
        label: arrowLabel(what.replace('strong.', ''), facts),
        certainty,
        ...(heard === undefined ? {} : { endMs: Math.max(time(heard), base.atMs) }),
      });
    } else if (type === 'event') steps.push(eventStep(record, base));
  }
  return counted(steps.sort((a, b) => a.atMs - b.atMs));
};

/** What the client is told, by the replies of the coordinators at the node that it asked. */
const outcomeOf = (replies: readonly InspectionRecord[]): string => {
  const [last = 'reply', before] = replies.map(({ facts }) => facts?.['outcome']).toReversed();
  return last === 'reached'
    ? `${plainOutcome(String(before ?? last))} · all sites`
    : plainOutcome(String(last));
};

/** Merges firings of the same timer with nothing in between into one step. */
const counted = (steps: readonly Step[]): readonly Step[] => {
  const rows: Step[] = [];
  for (const step of steps) {
    const last = rows.at(-1);
    const isAgain =
      step.kind === 'timer' && last?.label === step.label && last.actor === step.actor;
    if (isAgain) rows[rows.length - 1] = { ...last, times: (last.times ?? 1) + 1 };
    else rows.push(step);
  }
  return rows;
};

const isHearing = (said: InspectionRecord, heard: InspectionRecord): boolean =>
  isAnswer(said, heard) ||
  (heard.type === 'heard' &&
    heard.node === said.peer &&
    heard.peer === said.node &&
    isHeardAs(said.what, heard.what));

/** `base`: what all steps of the node that received the event have. */
const eventStep = (
  { what, facts, node }: InspectionRecord,
  base: Pick<Step, 'atMs' | 'from' | 'actor' | 'what' | 'certainty'>,
): Step => {
  const shown = facts === undefined ? {} : { facts };
  if (what.startsWith('after ')) return { ...base, kind: 'timer', label: inPlainWords(what) };
  const from = facts?.['node'];
  if (typeof from === 'string' && from !== node && what !== 'proposer.chosen') {
    const label = arrowLabel(what.replace(/^(replica|acceptor)\./, ''), facts);
    const arrow = { kind: 'reply-arrow', from, to: node, label, certainty: 'assumed' } as const;
    return { ...base, ...shown, ...arrow };
  }
  return { ...base, ...shown, kind: 'event', label: arrowLabel(inPlainWords(what), facts) };
};

const arrowLabel = (what: string, facts: Facts | undefined): string => {
  const notes = [
    facts?.['durable'] === true ? 'durable' : '',
    facts?.['hintFor'] === undefined ? '' : `hint for ${String(facts['hintFor'])}`,
    facts?.['want'] === 'header' ? 'header only' : '',
    facts?.['code'] === undefined ? '' : String(facts['code']),
    facts?.['ballot'] === undefined ? '' : `ballot ${String(facts['ballot'])}`,
    String(facts?.['objection'] ?? ''),
    facts?.['holds'] === 'nothing' ? 'nothing here' : '',
  ].filter((note) => note !== '');
  return notes.length === 0 ? what : `${what} · ${notes.join(' · ')}`;
};
