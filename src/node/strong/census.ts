/** Finds out for an operator which shards have lost their majority, and to what (RULES S8). */
import type { NodeId } from '../../core/base/ids.ts';
import { majorityOf } from '../../core/strong/ballots.ts';
import type { Acceptor, Epoch, ShardId } from '../../core/strong/epochs.ts';
import type { CallAnswer } from '../../wire/strong-messages.ts';
import type { ClusterMap } from '../membership/cluster-map.ts';
import type { Calls } from './calls.ts';
import type { StrongStore } from './strong-store.ts';

type Dependencies = {
  readonly self: NodeId;
  readonly map: Pick<ClusterMap, 'ring'>;
  readonly calls: Calls;
  readonly rows: StrongStore;
};

/** By each node that has answered. */
type Surveys = ReadonlyMap<NodeId, Extract<CallAnswer, { readonly type: 'survey' }>>;

/** `lost`: removed, with another disk, or unable to vote on the next epoch. `down`: no answer. */
export type Fates = Readonly<Record<'lost' | 'down' | 'left', readonly NodeId[]>>;

export const withSurveys = (
  { self, calls, map, rows }: Dependencies,
  then: (surveys: Surveys) => void,
): void => {
  const named = [...rows.epochs.values()].flatMap(({ acceptors, sources }) =>
    [...acceptors, ...sources].map(({ node }) => node),
  );
  if (named.length === 0) return then(new Map());
  const nodes = [...new Set([self, ...map.ring.nodes(), ...named])];
  calls.askAll(nodes, { type: 'survey' }, (answers) =>
    then(new Map([...answers].flatMap(([node, it]) => (it.type === 'survey' ? [[node, it]] : [])))),
  );
};

/** Of the acceptors or, if those cannot copy their rows, of their sources. */
export const censusOf = (
  dependencies: Dependencies,
  shard: ShardId,
  { acceptors, sources }: Epoch,
  surveys: Surveys,
): Fates & { readonly hasMajority: boolean } => {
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
