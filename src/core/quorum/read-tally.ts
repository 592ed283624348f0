/**
 * The tally of one read as a value: which replicas were asked, what they answered, and whether R of
 * the answers count (paper § 4.5). It is consulted several times for each answer, hence the plain
 * loops and the objects built field by field.
 */
import type { NodeId } from '../base/ids.ts';
import type { RecordOfKey } from '../record/record.ts';
import { EMPTY_RECORD } from '../record/record.ts';
import type { ReplicaAnswer } from './reconcile.ts';
import type { Verdict } from './quorum.ts';

export type ReadTally = {
  /** Reachable nodes not asked yet, owners first. */
  readonly candidates: readonly NodeId[];
  readonly asked: readonly NodeId[];
  readonly answers: readonly CountedAnswer[];
  readonly refused: readonly NodeId[];
  readonly r: number;
  /** Only owners count. */
  readonly strict: boolean;
  /** Undefined if the read must have R answers that count. */
  readonly degradable: Degradable | undefined;
  readonly round: RoundRead | undefined;
};

/** The nodes that the read of an operation round waits for (T1). */
export type RoundRead = {
  /** Until R owners have answered, no fallback's answer ends the wait for these. */
  readonly owners: readonly NodeId[];
  /** These candidates are awaited however many others have answered, unless they are lost. */
  readonly required: readonly NodeId[];
};

/** The fewest owners that a degraded read may rest on (A13). */
export type Degradation = 'one-owner' | 'no-owner';

export type Degradable = {
  readonly downTo: Degradation;
  /** The owners that are not known to be down. */
  readonly owners: readonly NodeId[];
};

/** A replica's answer; `counts` is false for a fallback that holds nothing (paper § 4.6). */
export type CountedAnswer = ReplicaAnswer & {
  readonly role: 'owner' | 'fallback';
  readonly counts: boolean;
};

export const startRead = (
  candidates: readonly NodeId[],
  { r, strict }: Pick<ReadTally, 'r' | 'strict'>,
  degradable?: Degradable,
  round?: RoundRead,
): ReadTally => ({
  candidates,
  asked: NOBODY,
  answers: NO_ANSWERS,
  refused: NOBODY,
  r,
  strict,
  degradable,
  round,
});

/** Moves the next `count` candidates to the end of `asked`. */
export const askNext = (tally: ReadTally, count: number): ReadTally => {
  const next = tally.candidates.slice(0, count);
  return {
    candidates: tally.candidates.slice(count),
    asked: tally.asked.length === 0 ? next : [...tally.asked, ...next],
    answers: tally.answers,
    refused: tally.refused,
    r: tally.r,
    strict: tally.strict,
    degradable: tally.degradable,
    round: tally.round,
  };
};

/** Asks `node` out of turn. It must be a candidate. */
export const askNow = (tally: ReadTally, node: NodeId): ReadTally =>
  askNext({ ...tally, candidates: [node, ...tally.candidates.filter((it) => it !== node)] }, 1);

/** Records an answer; it replaces an earlier one of the same node (values after a header). */
export const recordAnswer = (
  tally: ReadTally,
  node: NodeId,
  role: 'owner' | 'fallback',
  record: RecordOfKey | undefined,
): ReadTally => {
  const counts = role === 'owner' || (record !== undefined && !tally.strict);
  const answer = { node, role, counts, record: record ?? EMPTY_RECORD };
  const others = hasAnswered(tally, node)
    ? tally.answers.filter((earlier) => earlier.node !== node)
    : tally.answers;
  return {
    candidates: tally.candidates,
    asked: tally.asked,
    answers: [...others, answer],
    refused: tally.refused,
    r: tally.r,
    strict: tally.strict,
    degradable: tally.degradable,
    round: tally.round,
  };
};

/** Neither waits for `node` nor asks it any more. */
export const recordReadRefusal = (tally: ReadTally, node: NodeId): ReadTally => ({
  ...tally,
  candidates: tally.candidates.filter((candidate) => candidate !== node),
  refused: tally.refused.includes(node) ? tally.refused : [...tally.refused, node],
});

/** Like a refusal, but `node` is known to be down, so that a read may degrade without it. */
export const recordReadLoss = (tally: ReadTally, node: NodeId): ReadTally => {
  const { degradable, round } = tally;
  const isOther = (each: NodeId): boolean => each !== node;
  return {
    ...recordReadRefusal(tally, node),
    degradable: degradable && { ...degradable, owners: degradable.owners.filter(isOther) },
    round: round && { ...round, required: round.required.filter(isOther) },
  };
};

/** Waits for these nodes again. */
export const withoutAnswers = (tally: ReadTally, nodes: readonly NodeId[]): ReadTally => ({
  ...tally,
  answers: tally.answers.filter(({ node }) => !nodes.includes(node)),
});

export const countedAnswers = ({ answers }: ReadTally): number => {
  let counted = 0;
  for (const { counts } of answers) if (counts) counted += 1;
  return counted;
};

/** How many more nodes to ask to get R answers, and those of all required nodes. */
export const answersLacking = (tally: ReadTally): number => {
  const counted = awaitsOwner(tally) ? ownerAnswers(tally) : countedAnswers(tally);
  let lacking = Math.max(0, tally.r - counted - outstanding(tally));
  for (const node of tally.round?.required ?? NOBODY)
    lacking = Math.max(lacking, tally.candidates.indexOf(node) + 1);
  return lacking;
};

export const readVerdict = (tally: ReadTally): Verdict => {
  if (awaitsOwner(tally) || awaitsRequired(tally)) return 'pending';
  const counted = countedAnswers(tally);
  if (counted >= tally.r) return 'won';
  const toCome = outstanding(tally) + tally.candidates.length;
  if (counted + toCome >= tally.r) return 'pending';
  if (!mayDegrade(tally)) return 'lost';
  // Any fallback may hold the newest write, so a degraded read hears all of them.
  if (toCome > 0) return 'pending';
  return tally.answers.length > 0 ? 'won' : 'lost';
};

/** Whether a read that was won must be marked as degraded (A13). */
export const isDegraded = (tally: ReadTally): boolean =>
  tally.degradable !== undefined && lacksOwners(tally);

/** Whether fewer than R owners have answered. */
export const lacksOwners = (tally: ReadTally): boolean => ownerAnswers(tally) < tally.r;

/**
 * Whether a round may go on without the fallbacks that are still silent (T1). If only one node has
 * answered, which is mostly the reader, the others may be silent because its own link is slow.
 */
export const mayGoWithoutFallbacks = (tally: ReadTally): boolean =>
  tally.round !== undefined &&
  tally.degradable !== undefined &&
  tally.answers.length > 1 &&
  !awaitsOwner(tally) &&
  !awaitsRequired(tally);

export const awaitsRequired = (tally: ReadTally): boolean => {
  for (const node of tally.round?.required ?? NOBODY) if (isAwaited(tally, node)) return true;
  return false;
};

/** The nodes that a won read has heard. A required node that has refused has no record to give. */
export const heardIn = ({ answers, round }: ReadTally): readonly NodeId[] => {
  const heard = answers.map(({ node }) => node);
  for (const node of round?.required ?? NOBODY) if (!heard.includes(node)) heard.push(node);
  return heard;
};

/** Who was asked and may still answer. */
export const readAwaited = (tally: ReadTally): readonly NodeId[] =>
  tally.asked.filter((node) => isAwaited(tally, node));

/** Who was asked and has not answered, or refused to. */
export const readMissing = (tally: ReadTally): readonly NodeId[] =>
  tally.asked.filter((node) => !hasAnswered(tally, node));

export const allAnswered = (tally: ReadTally): boolean => outstanding(tally) === 0;

/**
 * Whether missing values may be on their way: R answers have not come yet, and the first replica,
 * the one asked for values, has not answered. Headers often arrive earlier, and usually describe
 * those values.
 */
export const valuesAwaited = (tally: ReadTally): boolean => {
  const [first] = tally.asked;
  return first !== undefined && countedAnswers(tally) < tally.r && isAwaited(tally, first);
};

/** Whether the owners that have answered, or still may, are enough for a degraded read. */
const mayDegrade = (tally: ReadTally): boolean => {
  const { degradable, refused } = tally;
  if (degradable === undefined) return false;
  if (degradable.downTo === 'no-owner') return true;
  const silent = degradable.owners.filter((node) => !hasAnswered(tally, node));
  // An owner that refuses is not down.
  if (silent.some((node) => refused.includes(node))) return false;
  return ownerAnswers(tally) + silent.length > 0;
};

const awaitsOwner = (tally: ReadTally): boolean =>
  tally.round !== undefined &&
  lacksOwners(tally) &&
  tally.round.owners.some((node) => isAwaited(tally, node));

const ownerAnswers = ({ answers }: ReadTally): number => {
  let owners = 0;
  for (const { role } of answers) if (role === 'owner') owners += 1;
  return owners;
};

const outstanding = (tally: ReadTally): number => {
  let waitedFor = 0;
  for (const node of tally.asked) if (isAwaited(tally, node)) waitedFor += 1;
  return waitedFor;
};

const isAwaited = (tally: ReadTally, node: NodeId): boolean =>
  !tally.refused.includes(node) && !hasAnswered(tally, node);

const hasAnswered = ({ answers }: ReadTally, node: NodeId): boolean => {
  for (const answer of answers) if (answer.node === node) return true;
  return false;
};

const NOBODY: readonly NodeId[] = [];
const NO_ANSWERS: readonly CountedAnswer[] = [];
