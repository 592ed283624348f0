/**
 * The answering side of an anti-entropy exchange (paper § 4.7): roots, hashes and records of the
 * partitions that both nodes hold. It keeps no state between questions.
 */
import type { Key, NodeId, PartitionId } from '../../../core/base/ids.ts';
import { partitionId } from '../../../core/base/ids.ts';
import { carriedOf, fillsStep } from '../../../core/load/admission.ts';
import type { Carried } from '../../../core/load/admission.ts';
import { KEYS_PER_ANSWER } from '../../../core/merkle/exchange.ts';
import type { Root } from '../../../core/merkle/exchange.ts';
import { BRANCHES, LEAVES, encodeHashes } from '../../../core/merkle/merkle.ts';
import { encodeRecord, fullSizeOf } from '../../../core/record/record-bytes.ts';
import type { RecordOfKey } from '../../../core/record/record.ts';
import { ByteReader } from '../../../core/base/byte-reader.ts';
import { ByteWriter } from '../../../core/base/byte-writer.ts';
import { sameBytes } from '../../../core/base/bytes.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { KeyedRecord, TreeAnswer, TreeQuestion } from '../../../wire/peer-messages.ts';
import type { LeafRows } from '../../storage/rows/leaf-rows.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import { holdersIn } from '../../runtime/ring/rings.ts';
import type { DeskParts } from '../../requests/background/desk-parts.ts';
import { encodeViews } from '../streaming/snapshot.ts';
import { SPAN_WORK, spanAnswer } from './large-leaves.ts';

/** Whether the partition, branch and leaves of a question exist. */
export const makesSense = ({ ring }: DeskParts, question: TreeQuestion): boolean => {
  if ('partition' in question && !isPartition(ring, question.partition)) return false;
  if (question.type === 'leaves.ask') return isIndex(question.branch, BRANCHES);
  if (question.type === 'span.ask') return isIndex(question.leaf, LEAVES);
  return question.type !== 'records.ask' || areLeaves(question.leaves);
};

/** Answers a question that makes sense, perhaps later. */
export const answerTreeQuestion = (
  parts: DeskParts,
  from: NodeId,
  question: TreeQuestion,
  reply: (answer: TreeAnswer) => void,
): void => {
  const { store } = parts;
  const { request } = question;
  switch (question.type) {
    case 'roots.ask': {
      const { digest } = question;
      if (digest !== undefined) {
        const roots = commonRoots(parts, from);
        const same = sameBytes(digest, digestOfRoots(parts.digest, roots));
        reply({ type: 'roots', request, ...(same ? {} : { roots: encodeRoots(roots) }) });
        return;
      }
      // Without a digest the asker wants a snapshot, of which a crash here must take nothing back.
      store.whenAllDurable(() => {
        const roots = commonRoots(parts, from);
        const views = encodeViews(parts.ring, roots);
        reply({ type: 'roots', request, roots: encodeRoots(roots), views });
      }, 'reply');
      return;
    }
    case 'branches.ask': {
      const hashes = store.forest.tree(partitionId(question.partition)).branches();
      reply({ type: 'hashes', request, hashes: encodeHashes(hashes) });
      return;
    }
    case 'leaves.ask': {
      const { partition, branch } = question;
      const hashes = store.forest.tree(partitionId(partition)).leavesOf(branch);
      reply({ type: 'hashes', request, hashes: encodeHashes(hashes) });
      return;
    }
    case 'records.ask': {
      const { partition, leaves } = question;
      const { hashes, looked, isNextLarge } = soundHashesIn(
        parts,
        partitionId(partition),
        leaves,
        KEYS_PER_ANSWER.value,
      );
      const entries = [...hashes].map(([key, hash]) => ({ key, hash: encodeHashes([hash]) }));
      const complete = parts.completeness.isComplete(partitionId(partition));
      reply({
        type: 'records',
        request,
        looked,
        entries,
        complete,
        ...(isNextLarge && { isNextLarge }),
      });
      return;
    }
    case 'span.ask':
      parts.admission.paced('anti-entropy', () => SPAN_WORK, reply)(spanAnswer(parts, question));
      return;
    case 'fetch': {
      const { keys } = question;
      const rested = parts.admission.paced('anti-entropy', carriedBy, reply);
      rested({ type: 'fetched', request, round: parts.rounds.current, ...recordsOf(parts, keys) });
      return;
    }
  }
};

/** Hashes of the records in some leaves. Damaged rows are given up, to be refilled. */
export const soundHashesIn = (
  { store, replica }: DeskParts,
  partition: PartitionId,
  leaves: readonly number[],
  rowsMax = Infinity,
): LeafRows => {
  const rows = store.hashesIn(partition, leaves, rowsMax);
  for (const key of rows.damaged) replica.readDamaged(key);
  return rows;
};

/** Roots of the partitions that this node and `peer` both hold, by this node's ring. */
export const commonRoots = (
  { ring, store, completeness }: DeskParts,
  peer: NodeId,
): readonly Root[] => {
  const theirs = ring.otherSiteOf(peer) ?? ring.inForce;
  return theirs.table.flatMap((_, index): Root[] => {
    const partition = partitionId(index);
    if (!ring.isHolder(partition) || !holdersIn(theirs, partition).includes(peer)) return [];
    const { root } = store.forest.tree(partition);
    return [{ partition, root, complete: completeness.isComplete(partition) }];
  });
};

export const digestOfRoots = (digest: Digest, roots: readonly Root[]): Uint8Array => {
  const writer = new ByteWriter();
  for (const { partition, root } of roots) {
    writer.varint(partition);
    writer.uint64(root);
  }
  return digest.md5(writer.take());
};

export const encodeRoots = (roots: readonly Root[]): Uint8Array => {
  const writer = new ByteWriter();
  for (const { partition, root, complete } of roots) {
    writer.varint(partition);
    writer.byte(complete ? 1 : 0);
    writer.uint64(root);
  }
  return writer.take();
};

/** Throws RangeError on what `encodeRoots` did not make. */
export const decodeRoots = (bytes: Uint8Array): readonly Root[] => {
  const reader = new ByteReader(bytes);
  const roots: Root[] = [];
  while (!reader.atEnd) {
    const partition = partitionId(reader.varint());
    roots.push({ partition, complete: reader.byte() === 1, root: reader.uint64() });
  }
  return roots;
};

/** The work of an answer. */
const carriedBy = (answer: TreeAnswer): Carried =>
  carriedOf(answer.type === 'fetched' ? answer.entries : []);

/** The `wanted` records of the first of `keys`, as many as fit a message; `looked`: of how many keys. */
export const recordsOf = (
  { admission, replica, config }: DeskParts,
  keys: readonly Key[],
  wanted: (key: Key, held: RecordOfKey) => boolean = () => true,
): { readonly entries: readonly KeyedRecord[]; readonly looked: number } => {
  const entries: KeyedRecord[] = [];
  let looked = 0;
  let bytes = 0;
  for (const key of keys) {
    if (bytes >= config.hintBatchBytesMax) break;
    if (fillsStep(entries.length, bytes, admission.restoringStepBytes)) break;
    looked += 1;
    const held = replica.read(key);
    if (held === undefined || !wanted(key, held)) continue;
    const record = encodeRecord(held, 'with-values');
    bytes += key.length + fullSizeOf(record);
    entries.push({ key, record });
  }
  return { entries, looked };
};

/** They must ascend, so that none is looked at twice. */
const areLeaves = (leaves: readonly number[]): boolean =>
  leaves.every((leaf, i) => isIndex(leaf, LEAVES) && leaf > (leaves[i - 1] ?? -1));

const isPartition = (ring: RingView, partition: number): partition is PartitionId =>
  isIndex(partition, ring.inForce.table.length);

const isIndex = (value: number, below: number): boolean =>
  Number.isInteger(value) && value >= 0 && value < below;
