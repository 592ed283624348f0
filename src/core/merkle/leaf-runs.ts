/** Sets of leaves of a Merkle tree as runs of neighbours, each of which is one range of storage. */
import { LEAVES, NO_HASH } from './merkle.ts';

export type LeafRun = { readonly first: number; readonly count: number };

export const ALL_LEAVES: readonly LeafRun[] = [{ first: 0, count: LEAVES }];

/**
 * The leaves that `isWanted` accepts among those with records. `leaves` are the hashes of the side
 * that will be read. A run goes on through empty leaves, since they cost nothing to read.
 */
export const runsOf = (
  leaves: readonly bigint[],
  isWanted: (leaf: number) => boolean,
): readonly LeafRun[] => {
  const runs: { first: number; count: number }[] = [];
  let open: (typeof runs)[number] | undefined;
  leaves.forEach((hash, leaf) => {
    if (hash === NO_HASH) return;
    if (!isWanted(leaf)) open = undefined;
    else if (open === undefined) runs.push((open = { first: leaf, count: 1 }));
    else open.count = leaf + 1 - open.first;
  });
  return runs;
};

/** Whether the runs ascend, do not overlap, and lie within a tree. */
export const areRuns = (runs: readonly LeafRun[]): boolean => {
  let end = 0;
  for (const { first, count } of runs) {
    if (first < end || count < 1) return false;
    end = first + count;
  }
  return end <= LEAVES;
};
