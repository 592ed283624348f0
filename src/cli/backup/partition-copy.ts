/**
 * Copies one partition into its file (RULES C12). One complete owner, the primary, sends all its
 * rows. The other holders send only what those may lack, which is merged in a second pass. A
 * third pass adds what fallbacks and former owners have handed over to the owners meanwhile.
 */
import { nodeDigest } from '../../adapters/node-digest.ts';
import { encodeEntries, fileNameOf, meetsEveryWrite } from '../../core/backup/backup.ts';
import type { BackupFile } from '../../core/backup/backup.ts';
import { ALL_LEAVES, runsOf } from '../../core/merkle/leaf-runs.ts';
import type { LeafRun } from '../../core/merkle/leaf-runs.ts';
import { NO_HASH, decodeLeaves } from '../../core/merkle/merkle.ts';
import type { Clock } from '../../ports/clock.ts';
import { Holder, rowsIn } from './holder.ts';
import type { Page } from './holder.ts';
import { mergedRows } from './merged-rows.ts';
import type { RowBatches } from './merged-rows.ts';
import type { Entries, RecordFiles } from './records-writer.ts';
import type { Source } from './sources.ts';

export type PartitionCopy = {
  readonly file: BackupFile;
  /** Whether the plans of the sources are out of date, or the owners disagree on who they are. */
  readonly hasMoved: boolean;
  /** The cluster features that any of its pages may need. */
  readonly features: readonly string[];
  /** Nodes that did not answer to the end. */
  readonly silent: readonly Source[];
};

/** Hears of the pages that make up the bulk of the file. */
export type PageCopied = (page: Entries & Partial<Pick<Page, 'reach'>>) => void;

export type CopyPorts = { readonly clock: Clock; readonly files: RecordFiles };

/** Writes the partition's file, in place of an earlier one. */
export const copyPartition = async (
  { clock, files }: CopyPorts,
  partition: number,
  sources: readonly Source[],
  copied: PageCopied,
): Promise<PartitionCopy> => {
  const holders = sources
    .filter(({ plan }) => plan.held.includes(partition) || plan.owned.includes(partition))
    .map((source) => new Holder(source, partition, clock));
  await Promise.all(holders.map((holder) => holder.askForLeaves()));
  const complete = holders.filter(({ isComplete }) => isComplete);
  const preferred = complete.filter(({ source }) => !source.plan.isAside);
  const primary = preferred[partition % preferred.length] ?? complete[0];

  const unaccounted = new Set<number>();
  async function* primaryPages(): AsyncGenerator<Entries> {
    for await (const page of primary?.pages(ALL_LEAVES) ?? []) {
      for (const leaf of page.unaccounted) unaccounted.add(leaf);
      copied(page);
      yield page;
    }
  }
  const otherRows = (): RowBatches[] =>
    holders.flatMap((holder) => {
      if (holder === primary || holder.isSilent) return [];
      const runs = runsLacking(primary, holder, unaccounted);
      return runs.length === 0 ? [] : [rowsOf(holder, runs)];
    });

  const file = fileNameOf(partition);
  let written = await files.write(file, primaryPages(), () => otherRows().length === 0);
  const mergeIn = async (more: readonly RowBatches[], heard?: PageCopied): Promise<void> => {
    if (more.length === 0) return;
    written = await files.rewrite(file, (rows) => entriesOf(mergedRows([rows, ...more]), heard));
  };
  await mergeIn(otherRows(), primary ? undefined : copied);
  await mergeIn(await rowsHandedOver(holders));

  const readings = holders.map(({ reading }) => reading);
  const answering = holders.filter(({ isSilent }) => !isSilent);
  return {
    file: {
      partition,
      file,
      ...written,
      sources: answering.map(({ source }) => source.plan.node),
      complete: meetsEveryWrite(readings, sources[0]!.plan),
    },
    hasMoved: hasMoved(holders, partition),
    features: holders.flatMap(({ features }) => [...features]),
    silent: holders.filter(({ isSilent }) => isSilent).map(({ source }) => source),
  };
};

/** The leaves in which `holder` may have something that the pages of `primary` lacked. */
const runsLacking = (
  primary: Holder | undefined,
  { leaves }: Holder,
  unaccounted: ReadonlySet<number>,
): readonly LeafRun[] => {
  // A primary that fell silent, gave the partition away or lost a row vouches for no leaf.
  if (primary?.isComplete !== true) return ALL_LEAVES;
  if (unaccounted.size === 0 && Buffer.compare(leaves, primary.leaves) === 0) return [];
  const [sent, held] = [decodeLeaves(primary.leaves), decodeLeaves(leaves)];
  return runsOf(held, (leaf) => held[leaf] !== sent[leaf] || unaccounted.has(leaf));
};

/**
 * A node that is no owner deletes a row once all owners have it (RULES C6). That may happen after
 * they were read and before it is, so they are asked again.
 */
const rowsHandedOver = async (holders: readonly Holder[]): Promise<readonly RowBatches[]> => {
  const others = holders.filter(({ isComplete, isSilent }) => !isComplete && !isSilent);
  if (others.length === 0) return [];
  const owners = holders.filter(({ isComplete }) => isComplete);
  const runs = await Promise.all(owners.map((owner) => runsReceived(owner, others)));
  return owners.flatMap((owner, at) => (runs[at]!.length === 0 ? [] : [rowsOf(owner, runs[at]!)]));
};

/** The leaves of `owner` that have changed since it told them, and in which `others` differed. */
const runsReceived = async (
  owner: Holder,
  others: readonly Holder[],
): Promise<readonly LeafRun[]> => {
  const before = decodeLeaves(owner.leaves);
  await owner.askForLeaves();
  if (!owner.isComplete) return [];
  const now = decodeLeaves(owner.leaves);
  const held = others.map(({ leaves }) => decodeLeaves(leaves));
  const mayDiffer = (leaf: number): boolean =>
    held.some((each) => ![NO_HASH, before[leaf]].includes(each[leaf]));
  return runsOf(now, (leaf) => now[leaf] !== before[leaf] && mayDiffer(leaf));
};

async function* rowsOf(holder: Holder, runs: readonly LeafRun[]): RowBatches {
  for await (const page of holder.pages(runs)) yield rowsIn(page);
}

async function* entriesOf(batches: RowBatches, copied?: PageCopied): AsyncGenerator<Entries> {
  for await (const rows of batches) {
    const page = { entries: encodeEntries(rows, nodeDigest.crc32), records: rows.length };
    copied?.(page);
    yield page;
  }
}

const hasMoved = (holders: readonly Holder[], partition: number): boolean => {
  const registers = new Set<number>();
  for (const { reading, source } of holders) {
    if (typeof reading === 'string') return true;
    if (reading.isComplete !== source.plan.complete.includes(partition)) return true;
    if (reading.isComplete) registers.add(reading.register);
  }
  return registers.size > 1;
};
