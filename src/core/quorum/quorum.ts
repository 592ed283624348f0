/**
 * The tally of one write as a value: who was asked, who has acked, and whether that is enough
 * (paper §§ 4.5, 4.6, 6.1). The coordinator acts on it.
 */
import type { NodeId } from '../base/ids.ts';

export type Verdict = 'pending' | 'won' | 'lost';

/** One of the N replicas of a write: its owner, and the nodes asked in its place, in order. */
export type WriteSlot = {
  readonly owner: NodeId;
  /** The owner or its fallbacks; the last one may still answer. */
  readonly asked: readonly NodeId[];
};

export type WriteTally = {
  readonly slots: readonly WriteSlot[];
  /** They get the write too, but count towards W only if they stand in for an owner (C2). */
  readonly newcomers: readonly NodeId[];
  /** Healthy nodes of the preference list not asked yet. */
  readonly spares: readonly NodeId[];
  /** The nodes asked first, in the order in which they are chosen to make the write durable. */
  readonly scribes: readonly NodeId[];
  readonly acked: readonly NodeId[];
  readonly durable: readonly NodeId[];
  readonly refused: readonly NodeId[];
  readonly w: number;
  readonly dw: number;
  /** Only owners count, no fallbacks. */
  readonly strict: boolean;
  /** Strict only: the owners after the next step; `nextW` of them must have it on disk (C2). */
  readonly next: readonly NodeId[];
  readonly nextW: number;
  /** Strict only: the version of the owners' register; acks under another do not count (C2). */
  readonly register?: number | undefined;
};

/** Whom a write goes to, with a hint if `node` stands in for `hintFor`. */
export type Recipient = { readonly node: NodeId; readonly hintFor?: NodeId };

export type WriteWish = Pick<WriteTally, 'w' | 'dw' | 'strict'>;

/** Where writes to a partition go first; valid until the ring or the health of a node changes. */
export type WritePlan = Pick<WriteTally, 'slots' | 'spares' | 'newcomers' | 'scribes'>;

/**
 * Each owner has a slot; the first spares replace unhealthy owners. A newcomer among the spares
 * counts if it does so, and otherwise only gets the write.
 */
export const planWrite = (
  owners: readonly { readonly node: NodeId; readonly reachable: boolean }[],
  spares: readonly NodeId[],
  newcomers: readonly NodeId[] = [],
): WritePlan => {
  const rest = [...spares];
  const slots = owners.map(({ node, reachable }): WriteSlot => {
    const standIn = reachable ? node : rest.shift();
    return { owner: node, asked: standIn === undefined ? [] : [standIn] };
  });
  const scribes = slots.flatMap(({ asked }) => asked);
  return { slots, spares: rest.filter((node) => !newcomers.includes(node)), newcomers, scribes };
};

export const startWrite = (
  { slots, spares, newcomers, scribes }: WritePlan,
  { w, dw, strict }: WriteWish,
  {
    next,
    nextW = w,
    register,
  }: Pick<WriteTally, 'next' | 'register'> & { readonly nextW?: number } = ANY_REGISTER,
): WriteTally => ({
  slots,
  newcomers,
  spares,
  // Only durable copies survive a power cut, so they should be on nodes that stay owners.
  scribes: next.length === 0 ? scribes : thoseFirst(next, scribes),
  acked: NOBODY,
  durable: NOBODY,
  refused: NOBODY,
  w,
  dw,
  strict,
  next,
  nextW: Math.min(nextW, next.length),
  register,
});

const thoseFirst = (first: readonly NodeId[], nodes: readonly NodeId[]): readonly NodeId[] =>
  [...nodes].sort((a, b) => Number(first.includes(b)) - Number(first.includes(a)));

const NOBODY: readonly NodeId[] = [];
const ANY_REGISTER = { next: NOBODY };

/** Whom the write goes to at the start: one node for each slot, and each newcomer. */
export const firstRecipients = (tally: WriteTally): readonly Recipient[] => {
  const first: Recipient[] = [];
  for (const slot of tally.slots) {
    const node = slot.asked.at(-1);
    if (node !== undefined) first.push(recipientOf(slot, node));
  }
  for (const node of tally.newcomers) if (!standsIn(tally, node)) first.push({ node });
  return first;
};

/** `node` as it was asked: with a hint if it stands in for an owner. */
export const recipientIn = ({ slots }: WriteTally, node: NodeId): Recipient => {
  const slot = slots.find(({ asked }) => asked.includes(node));
  return slot === undefined ? { node } : recipientOf(slot, node);
};

/** Built field by field: every ack makes a tally, and a spread is slower. */
export const recordAck = (tally: WriteTally, node: NodeId, durable: boolean): WriteTally => ({
  slots: tally.slots,
  newcomers: tally.newcomers,
  spares: tally.spares,
  scribes: tally.scribes,
  acked: withNode(tally.acked, node),
  durable: durable ? withNode(tally.durable, node) : tally.durable,
  refused: tally.refused,
  w: tally.w,
  dw: tally.dw,
  strict: tally.strict,
  next: tally.next,
  nextW: tally.nextW,
  register: tally.register,
});

/** Neither waits for `node` nor asks it any more. */
export const recordRefusal = (tally: WriteTally, node: NodeId): WriteTally => ({
  ...tally,
  spares: tally.spares.filter((spare) => spare !== node),
  refused: withNode(tally.refused, node),
});

/** Gives each slot without an ack to the next spare: only the refused ones, or all. */
export const replaceSilent = (
  tally: WriteTally,
  which: 'refused' | 'all-silent',
): { readonly tally: WriteTally; readonly added: readonly Recipient[] } => {
  const spares = [...tally.spares];
  const added: Recipient[] = [];
  const slots = tally.slots.map((slot) => {
    const last = slot.asked.at(-1);
    const waiting = last !== undefined && !tally.refused.includes(last);
    if (isStored(tally, slot) || (which === 'refused' && waiting)) return slot;
    const spare = spares.shift();
    if (spare === undefined) return slot;
    added.push({ node: spare, hintFor: slot.owner });
    return { ...slot, asked: [...slot.asked, spare] };
  });
  return added.length === 0 ? { tally, added } : { tally: { ...tally, slots, spares }, added };
};

export const writeVerdict = (tally: WriteTally): Verdict => {
  const acked = counted(tally, tally.acked);
  if (acked >= tally.w && durableLacking(tally) <= 0) return 'won';
  let waiting = 0;
  for (const { asked } of tally.slots) {
    for (const node of asked) if (isCounted(tally, node) && !hasAnswered(tally, node)) waiting++;
  }
  const standIns = tally.strict ? 0 : tally.spares.length;
  // Nodes that acked from memory may still be asked to sync, so they count for `dw` as well.
  const most = acked + waiting + standIns;
  const mayWin = most >= Math.max(tally.w, tally.dw) && mayHoldAcross(tally);
  return mayWin ? 'pending' : 'lost';
};

/** Whether all owners (or their fallbacks) and newcomers have the write: lingering can end. */
export const isSettled = (tally: WriteTally): boolean =>
  tally.slots.every((slot) => isStored(tally, slot)) &&
  tally.newcomers.every((node) => tally.acked.includes(node));

/** Owners and newcomers that have not acked and for which no fallback holds a hint. */
export const ownersWithout = (tally: WriteTally): readonly NodeId[] => [
  ...tally.slots.filter((slot) => !isStored(tally, slot)).map((slot) => slot.owner),
  ...tally.newcomers.filter((node) => !tally.acked.includes(node)),
];

/** Who has not acked the write or, if enough have, who has not got it on disk. */
export const writeMissing = (tally: WriteTally): readonly NodeId[] => {
  const { slots, next, acked, durable, w } = tally;
  const have = counted(tally, acked) < w ? acked : durable;
  const wanted = slots.flatMap(({ owner, asked }) => [owner, ...asked]);
  return [...new Set([...wanted, ...next])].filter((node) => !have.includes(node));
};

/** Nodes that acked from memory and can be asked to sync, the best first. */
export const toSync = (tally: WriteTally): readonly NodeId[] => {
  const { acked, durable, next } = tally;
  const some = acked.filter((node) => !durable.includes(node) && isCounted(tally, node));
  return next.length === 0 ? some : thoseFirst(next, some);
};

/** The nodes that a hedge may ask to sync: none unless the write lacks only durable copies (D8). */
export const toHedge = (tally: WriteTally): readonly NodeId[] =>
  counted(tally, tally.acked) < tally.w
    ? NOBODY
    : toSync(tally).filter((it) => !isScribe(tally, it));

/** The nodes that were asked for a durable copy at the start, and still owe it. */
export const slowScribes = (tally: WriteTally): readonly NodeId[] =>
  tally.scribes.filter(
    (node) =>
      isScribe(tally, node) && !tally.durable.includes(node) && !tally.refused.includes(node),
  );

/** The first `dw` scribes that count, and the next newcomer, make the write durable at once. */
export const isScribe = (tally: WriteTally, node: NodeId): boolean => {
  let left = tally.dw;
  if (left > 0 && tally.next.includes(node) && tally.newcomers.includes(node)) return true;
  for (const scribe of tally.scribes) {
    if (left === 0) return false;
    if (!isCounted(tally, scribe)) continue;
    if (scribe === node) return true;
    left -= 1;
  }
  return false;
};

/** How many durable acks are missing, from nodes that count and from the owners after the next step. */
export const durableLacking = (tally: WriteTally): number => {
  const { dw, durable, next, nextW } = tally;
  const lacking = dw - counted(tally, durable);
  if (next.length === 0) return lacking;
  // The newcomer may have copied without the write, and power may fail after it has stepped in.
  return Math.max(lacking, nextW - among(next, durable));
};

/** Whether an ack of `node` counts: of a newcomer only if it stands in, under strict only an owner's. */
const isCounted = (tally: WriteTally, node: NodeId): boolean =>
  tally.strict ? isOwner(tally, node) : !tally.newcomers.includes(node) || standsIn(tally, node);

const standsIn = ({ slots }: WriteTally, node: NodeId): boolean =>
  slots.some(({ asked }) => asked.includes(node));

const counted = (tally: WriteTally, nodes: readonly NodeId[]): number => {
  let count = 0;
  for (const node of nodes) if (isCounted(tally, node)) count++;
  return count;
};

const among = (those: readonly NodeId[], nodes: readonly NodeId[]): number =>
  nodes.filter((node) => those.includes(node)).length;

/** Whether enough of the next owners have the write or may still get it. */
const mayHoldAcross = (tally: WriteTally): boolean => {
  const { acked, refused, next, nextW, newcomers } = tally;
  if (next.length === 0) return true;
  const isAsked = (node: NodeId): boolean => newcomers.includes(node) || standsIn(tally, node);
  const may = next.filter(
    (node) => acked.includes(node) || (isAsked(node) && !refused.includes(node)),
  );
  return may.length >= nextW;
};

/** One answer per node is enough: none is asked for two slots. */
const hasAnswered = ({ acked, refused }: WriteTally, node: NodeId): boolean =>
  acked.includes(node) || refused.includes(node);

const isStored = (tally: WriteTally, slot: WriteSlot): boolean =>
  slot.asked.some((node) => tally.acked.includes(node));

const isOwner = (tally: WriteTally, node: NodeId): boolean =>
  tally.slots.some((slot) => slot.owner === node);

const recipientOf = (slot: WriteSlot, node: NodeId): Recipient =>
  node === slot.owner ? { node } : { node, hintFor: slot.owner };

/** A spread would make room for seventeen more. */
const withNode = (nodes: readonly NodeId[], node: NodeId): readonly NodeId[] => {
  if (nodes.length === 0) return [node];
  return nodes.includes(node) ? nodes : nodes.toSpliced(nodes.length, 0, node);
};
