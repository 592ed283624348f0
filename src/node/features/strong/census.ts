/** Finds out for an operator which shards have lost their majority, and to what (RULES S8). */
import type { NodeId } from '../../../core/base/ids.ts';
import { majorityOf } from '../../../core/strong/ballots.ts';
import { firstEpoch, homeOfShard } from '../../../core/strong/epochs.ts';
import type { Acceptor, Epoch, ShardId } from '../../../core/strong/epochs.ts';
import type { ShardEpoch } from '../../../wire/strong-forms.ts';
import type { CallAnswer } from '../../../wire/strong-messages.ts';
import type { ClusterMap } from '../../cluster/membership/cluster-map.ts';
import type { PeerClocks } from '../../cluster/peers/peer-clocks.ts';
import type { StrongKeys } from '../../runtime/ring/strong-keys.ts';
import type { Calls } from './calls.ts';
import type { Shards } from './shards.ts';

type Dependencies = {
  readonly self: NodeId;
  readonly map: Pick<ClusterMap, 'ring' | 'mayReturn'>;
  readonly calls: Calls;
  readonly clocks: Pick<PeerClocks, 'nowMs'>;
  readonly strongKeys: StrongKeys;
  readonly shards: Shards;
};

/** By each node that has answered. */
type Surveys = ReadonlyMap<NodeId, Extract<CallAnswer, { readonly type: 'survey' }>>;

/** `lost`: removed, with another disk, or unable to vote on the next epoch. `down`: no answer. */
export type Fates = Readonly<Record<'lost' | 'down' | 'left', readonly NodeId[]>>;

export type ShardCensus = ShardEpoch & Fates & { readonly hasMajority: boolean };

/** Asks all nodes, adopts the epochs that they know, and then judges each shard. */
export const takeCensus = (
  dependencies: Dependencies,
  then: (census: readonly ShardCensus[], surveys: Surveys) => void,
): void => {
  const { self, calls, map, shards, strongKeys } = dependencies;
  if (strongKeys.prefixes.declared.length === 0) return then([], new Map());
  const named = shards.epochs.flatMap(({ epoch }) =>
    [...epoch.acceptors, ...epoch.sources].map(({ node }) => node),
  );
  const nodes = [...new Set([self, ...map.ring.nodes(), ...map.ring.leavers(), ...named])];
  calls.askAll(nodes, { type: 'survey', digest: shards.digest }, (answers) => {
    const surveys: Surveys = new Map(
      [...answers].flatMap(([node, it]) => (it.type === 'survey' ? [[node, it]] : [])),
    );
    for (const { epochs } of surveys.values()) shards.adopt(epochs);
    const known = shards.epochs.map((each) => ({
      ...each,
      ...censusOf(dependencies, each.shard, each.epoch, surveys),
    }));
    const lost = shards.unknown.map((shard) => censusWithoutEpoch(dependencies, shard, surveys));
    then([...known, ...lost], surveys);
  });
};

/**
 * No node that has answered knows an epoch of the shard, but a silent one may. A recovery goes on
 * from a placeholder: it names the owners, and its number, the time in seconds, is above the lost one.
 */
const censusWithoutEpoch = (
  { clocks, map, shards, strongKeys }: Dependencies,
  shard: ShardId,
  surveys: Surveys,
): ShardCensus => {
  const { ring } = map;
  const owners = shards.ownersOf(shard);
  const number = Math.floor(clocks.nowMs() / 1000);
  const epoch = { ...firstEpoch(withTheirDisks(owners, surveys)), number };
  const down = [...new Set([...ring.nodes(), ...ring.leavers()])].filter(
    (node) => !surveys.has(node) && !ring.isRemoved(node),
  );
  const others = owners.filter((node) => !down.includes(node));
  // Without a founding, the owners have lost nothing: they wait for the removed nodes.
  const fates = strongKeys.prefixes.founded.has(homeOfShard(shard))
    ? { lost: others, left: [] }
    : { lost: map.mayReturn(), left: others.filter((node) => surveys.has(node)) };
  return { shard, epoch, ...fates, down, hasMajority: false };
};

/** Of the acceptors or, if those cannot copy their rows, of their sources. */
const censusOf = (
  dependencies: Dependencies,
  shard: ShardId,
  { acceptors, sources }: Epoch,
  surveys: Surveys,
): Omit<ShardCensus, keyof ShardEpoch> => {
  const fates = fatesOf(dependencies, shard, acceptors, surveys);
  const stalled = fates.left.flatMap((node) =>
    surveys.get(node)!.stalled.filter((each) => each.shard === shard),
  );
  const hasMajority = fates.left.length - stalled.length >= majorityOf(acceptors.length);
  if (hasMajority || stalled.length === 0) return { ...fates, hasMajority };
  const down = [...new Set([...fates.down, ...stalled.flatMap(({ silent }) => silent)])];
  return { ...fatesOf(dependencies, shard, sources, surveys), down, hasMajority };
};

const fatesOf = (
  { map }: Dependencies,
  shard: ShardId,
  acceptors: readonly Acceptor[],
  surveys: Surveys,
): Fates => {
  const fates = { lost: [] as NodeId[], down: [] as NodeId[], left: [] as NodeId[] };
  for (const { node, disk } of acceptors) {
    const told = surveys.get(node);
    const isLeft = told?.disk === disk && !told.doubtful.includes(shard);
    const isDown = told === undefined && !map.ring.isRemoved(node);
    fates[isLeft ? 'left' : isDown ? 'down' : 'lost'].push(node);
  }
  return fates;
};

export const withTheirDisks = (nodes: readonly NodeId[], surveys: Surveys): readonly Acceptor[] =>
  nodes.flatMap((node) => (surveys.has(node) ? [{ node, disk: surveys.get(node)!.disk }] : []));
