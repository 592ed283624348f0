/**
 * The walk of one anti-entropy exchange as a value (paper § 4.7): a stack of questions. An answer
 * that shows differences pushes deeper questions, so the cost follows the differences.
 *
 *   branches of a partition ─▶ leaves of a branch ─▶ records of leaves ─▶ repair of keys
 *                                                 └▶ spans of a large leaf ─┘
 */
import type { Key, PartitionId } from '../base/ids.ts';
import { knob } from '../base/knobs.ts';
import type { Knob } from '../base/knobs.ts';
import { LEAVES, LEAVES_PER_BRANCH, branchOf, differences } from './merkle.ts';

/** A key whose records differ, with the hash on each side; undefined where there is no record. */
export type Difference = {
  readonly key: Key;
  readonly ours: bigint | undefined;
  readonly theirs: bigint | undefined;
};

/** The rows of a large leaf behind `after`, which is the name of a row in storage. */
export type SpanStep = {
  readonly type: 'span';
  readonly partition: PartitionId;
  readonly leaf: number;
  readonly after?: Uint8Array;
};

export type Step =
  | { readonly type: 'branches'; readonly partition: PartitionId }
  | { readonly type: 'leaves'; readonly partition: PartitionId; readonly branch: number }
  | {
      readonly type: 'records';
      readonly partition: PartitionId;
      readonly leaves: readonly number[];
    }
  | SpanStep
  | {
      readonly type: 'repair';
      readonly partition: PartitionId;
      readonly differences: readonly Difference[];
    }
  /** Every difference the partition had when the exchange began has been repaired. */
  | { readonly type: 'settled'; readonly partition: PartitionId };

/** The remaining steps; the next one is last. */
export type Walk = readonly Step[];

/** An answer ends with the leaf that reaches this many records; the other leaves are asked again. */
export const KEYS_PER_ANSWER: Knob = knob('exchange.answerKeys', 256, [1, 3]);
/** Keys in one repair. */
const KEYS_PER_REPAIR = knob('exchange.repairKeys', 128, [1, 3]);

/** From so many differing branches or keys on, a stream of the partition is cheaper than the walk. */
const BRANCHES_MANY = knob('exchange.manyBranches', 12, [1, 2]);
const KEYS_MANY = knob('exchange.manyKeys', 512, [1, 3]);

/** How much of a partition has turned out to differ. */
export type Found = {
  readonly partition: PartitionId;
  readonly branches: number;
  readonly keys: number;
};

/** What the answer to the last step of `before` has shown, which led to `after`. */
export const foundBetween = (before: Walk, after: Walk): Found => {
  const added = after.slice(before.length - 1);
  return {
    partition: before.at(-1)!.partition,
    branches: added.filter(({ type }) => type === 'leaves').length,
    keys: added.reduce((sum, it) => sum + (it.type === 'repair' ? it.differences.length : 0), 0),
  };
};

/** The sum begins anew with each partition. */
export const withFound = (sum: Found | undefined, more: Found): Found =>
  sum?.partition === more.partition
    ? { ...sum, branches: sum.branches + more.branches, keys: sum.keys + more.keys }
    : more;

export const areMany = ({ branches, keys }: Found): boolean =>
  branches >= BRANCHES_MANY.value || keys >= KEYS_MANY.value;

/** What one side says of a partition when roots are compared. */
export type Root = {
  readonly partition: PartitionId;
  readonly root: bigint;
  /** Whether that side may answer reads of the partition (C7). */
  readonly complete: boolean;
};

/** A walk over partitions. Where one side is empty, it asks for every leaf at once. */
export const walkOver = (
  partitions: readonly { readonly partition: PartitionId; readonly oneSideEmpty: boolean }[],
): Walk =>
  partitions.flatMap(({ partition, oneSideEmpty }): Step[] => [
    { type: 'settled', partition },
    oneSideEmpty
      ? { type: 'records', partition, leaves: EVERY_LEAF }
      : { type: 'branches', partition },
  ]);

/**
 * The walk after the answer to its last step, a question for hashes. `wholesale`: most of the
 * partition is expected to differ, so where more than half of the branches do, all their leaves are
 * asked for at once, in full batches.
 */
export const descend = (
  walk: Walk,
  ours: readonly bigint[],
  theirs: readonly bigint[],
  how: 'by leaf' | 'wholesale' = 'by leaf',
): Walk => {
  const step = walk.at(-1);
  const rest = walk.slice(0, -1);
  const differing = differences(ours, theirs);
  if (step?.type === 'branches') {
    const { partition } = step;
    if (how === 'wholesale' && differing.length > theirs.length / 2) {
      const leaves = EVERY_LEAF.filter((leaf) => differing.includes(branchOf(leaf)));
      return [...rest, { type: 'records', partition, leaves }];
    }
    return [...rest, ...differing.map((branch): Step => ({ type: 'leaves', partition, branch }))];
  }
  if (step?.type !== 'leaves' || differing.length === 0) return rest;
  const { partition, branch } = step;
  const leaves = differing.map((leaf) => branch * LEAVES_PER_BRANCH + leaf);
  return [...rest, { type: 'records', partition, leaves }];
};

/**
 * The walk after the answer to its last step, a question for records: `found` is to be repaired,
 * and the first `looked` leaves of the step are done. If the next one is large, it goes by spans.
 */
export const repairing = (
  walk: Walk,
  found: readonly Difference[],
  looked: number,
  isNextLarge = false,
): Walk => {
  const step = walk.at(-1);
  const rest = walk.slice(0, -1);
  if (step?.type !== 'records') return rest;
  const { partition } = step;
  const leaves = step.leaves.slice(looked);
  const large = leaves.splice(0, isNextLarge ? 1 : 0);
  return [
    ...rest,
    ...(leaves.length === 0 ? [] : [{ ...step, leaves }]),
    ...large.map((leaf): Step => ({ type: 'span', partition, leaf })),
    ...repairsOf(partition, found),
  ];
};

/** The walk after a span has been compared up to `last`, or without it to the end of its leaf. */
export const spanCompared = (
  walk: Walk,
  found: readonly Difference[],
  last: Uint8Array | undefined,
): Walk => {
  const step = walk.at(-1);
  const rest = walk.slice(0, -1);
  if (step?.type !== 'span') return rest;
  const next = last === undefined ? [] : [{ ...step, after: last }];
  return [...rest, ...next, ...repairsOf(step.partition, found)];
};

const repairsOf = (partition: PartitionId, found: readonly Difference[]): Walk =>
  slices(found, KEYS_PER_REPAIR.value).map((part) => ({
    type: 'repair',
    partition,
    differences: part,
  }));

/** The walk once its last step is done. */
export const stepDone = (walk: Walk): Walk => walk.slice(0, -1);

/** The keys whose hashes differ between the two sides, both given for the same leaves. */
export const differencesOf = (
  ours: ReadonlyMap<Key, bigint>,
  theirs: ReadonlyMap<Key, bigint>,
): readonly Difference[] => {
  const found: Difference[] = [];
  for (const [key, hash] of ours) {
    if (theirs.get(key) !== hash) found.push({ key, ours: hash, theirs: theirs.get(key) });
  }
  for (const [key, hash] of theirs) {
    if (!ours.has(key)) found.push({ key, ours: undefined, theirs: hash });
  }
  return found;
};

const EVERY_LEAF = Array.from({ length: LEAVES }, (_, leaf) => leaf);

const slices = <T>(list: readonly T[], size: number): readonly (readonly T[])[] =>
  Array.from({ length: Math.ceil(list.length / size) }, (_, i) =>
    list.slice(i * size, (i + 1) * size),
  );
