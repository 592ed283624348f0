/** Which keys a partition has, who owns it, and so what a change of the ring has to move. */
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { partitionOf } from '../../src/core/ring/ring.ts';
import type { RingReply } from '../../src/wire/client-messages.ts';
import { keyOf } from '../cluster/jobs.ts';

/** The ids of the owners, by partition. */
export type Owners = readonly (readonly string[])[];

/** One copy of a partition. */
type Replica = { readonly node: string; readonly partition: number };

export const ownersIn = ({ nodes, owners }: RingReply): string[][] =>
  owners.map((indexes) => indexes.map((index) => nodes[index]!.id));

const replicasOf = (owners: Owners): readonly Replica[] =>
  owners.flatMap((nodes, partition) => nodes.map((node) => ({ node, partition })));

/** The replicas that exist after a change, and did not before. */
export const arrivalsOf = (before: Owners, after: Owners): readonly Replica[] =>
  replicasOf(after).filter(({ node, partition }) => !before[partition]!.includes(node));

/** The first `keys` keys of a benchmark, by partition. */
export const keysByPartition = (keys: number, partitions: number): readonly string[][] => {
  const lists = Array.from({ length: partitions }, (): string[] => []);
  for (let i = 0; i < keys; i++) {
    const key = keyOf(i);
    lists[partitionOf(nodeDigest.md5(Buffer.from(key)), partitions)]!.push(key);
  }
  return lists;
};
