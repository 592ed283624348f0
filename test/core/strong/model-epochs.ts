/**
 * The model's counterpart of `epoch-changes.ts` and `shard-copy.ts` (S6). A node learns of an epoch
 * only when it has to, since an earlier seal looks to the others like lost messages.
 */
import {
  DAMAGED_ROW,
  NO_FLOOR,
  firstVotes,
  joinFloors,
  withCopied,
} from '../../../src/core/strong/acceptor.ts';
import { NO_STAMP, compareStamps, majorityOf } from '../../../src/core/strong/ballots.ts';
import { isAmong, nextAcceptors, successorOf } from '../../../src/core/strong/epochs.ts';
import type { Epoch } from '../../../src/core/strong/epochs.ts';
import { areEnoughSources } from '../../../src/core/strong/tally.ts';
import type { Step } from './explorer.ts';
import { votersIn } from './model-acceptors.ts';
import { SUCCESSOR, synced, withNode, written } from './model-state.ts';
import type { Copy, Scenario, State } from './model-state.ts';

/** The same state if `ring` has the present acceptors, with their disks. */
export const withSuccessor = (state: State, ring: string): State => {
  const last = state.epochs.at(-1);
  const owners = [...ring].map((node) => ({
    node,
    disk: state.nodes[node].disk.name,
    isRemoved: false,
  }));
  const acceptors = nextAcceptors(last, owners);
  return acceptors ? { ...state, epochs: [...state.epochs, successorOf(last, acceptors)] } : state;
};

export function* epochSteps(state: State, scenario: Scenario): Iterable<Step<State>> {
  for (const epoch of state.epochs) {
    const { number, acceptors } = epoch;
    const voters = votersIn(state, number).filter((node) => !state.nodes[node].durable);
    const hasMajority = voters.length >= majorityOf(acceptors.length);
    const ring = scenario.rings[number];
    // This step stands for a round on the successor, which has a scenario of its own.
    if (ring && hasMajority && number === state.epochs.length) {
      yield [`epoch ${number + 1} is agreed`, withSuccessor(state, ring)];
    }
    for (const [node, { disk }] of Object.entries(state.nodes)) {
      if (disk.known > number || disk.votes?.epoch === number) continue;
      if (isAmong(acceptors, { node, disk: disk.name }))
        yield* copySteps(state, node, epoch, scenario);
      else if (hasMajority && disk.votes)
        yield [`${node} deletes its rows`, cleared(sealed(state, node, epoch), node)];
    }
  }
}

const sealed = (state: State, node: string, { number }: Epoch): State =>
  state.nodes[node].disk.known >= number
    ? state
    : withNode(written(state, node, { known: number }), node, { copy: undefined, term: undefined });

const cleared = (state: State, node: string): State =>
  synced(written(state, node, { votes: undefined, rows: {} }), node);

const isSource = (state: State, node: string, { number, acceptors, sources }: Epoch): boolean => {
  const { name: disk, votes } = state.nodes[node].disk;
  if (votes?.epoch === number) return isAmong(acceptors, { node, disk });
  return votes?.epoch === number - 1 && isAmong(sources, { node, disk });
};

const isAbstainer = (state: State, node: string, epoch: Epoch): boolean => {
  const { name: disk, lastVoted = 0 } = state.nodes[node].disk;
  return lastVoted < epoch.number - 1 && isAmong(epoch.sources, { node, disk });
};

const withAbstainer = (state: State, node: string, source: string): State => {
  const { copy } = state.nodes[node];
  const abstainers = { ...copy.abstainers, [source]: true };
  return withNode(synced(state, source), node, { copy: { ...copy, abstainers } });
};

/** The sources answer in any order. With doubtful keys, a copy may end or try another source. */
function* copySteps(
  before: State,
  node: string,
  epoch: Epoch,
  scenario: Scenario,
): Iterable<Step<State>> {
  let state = sealed(before, node, epoch);
  if (!state.nodes[node].copy) {
    state = withNode(state, node, { copy: { sources: {}, floor: NO_FLOOR, highest: NO_STAMP } });
    state = isSource(state, node, epoch) ? pulled(state, node, node) : cleared(state, node);
    if (isAbstainer(state, node, epoch)) state = withAbstainer(state, node, node);
  }
  for (const source in state.nodes) {
    const { sources, abstainers } = state.nodes[node].copy;
    if (sources[source] || abstainers?.[source]) continue;
    const abstains = isAbstainer(state, source, epoch);
    if (!abstains && !isSource(state, source, epoch)) continue;
    // In a move of the ring, the old owners go on serving those who have the old ring.
    const seals = scenario.broken !== 'acceptors taken from the ring';
    const asked = seals ? sealed(state, source, epoch) : state;
    const next = abstains ? withAbstainer(asked, node, source) : pulled(asked, node, source);
    const { copy } = next.nodes[node];
    const label = `${node} copies from ${source} for epoch ${epoch.number}`;
    const doubtful = Object.values(copy.sources)
      .flatMap((each) => each.doubtful)
      .filter((key) => !suffices(copy, epoch, key));
    if (suffices(copy, epoch))
      yield [`${label}, and votes`, finished(next, node, doubtful, scenario)];
    if (!suffices(copy, epoch) || doubtful.length > 0) yield [label, next];
  }
}

const suffices = ({ sources, abstainers = {} }: Copy, epoch: Epoch, key?: string): boolean =>
  areEnoughSources(
    epoch,
    Object.values(sources).flatMap((each) => (each.doubtful.includes(key) ? [] : each.epoch)),
    Object.keys(abstainers).length,
  );

const pulled = (state: State, node: string, source: string): State => {
  const { votes, rows: page } = state.nodes[source].disk;
  const { copy, disk } = state.nodes[node];
  const rows = { ...disk.rows };
  const doubtful: string[] = [];
  let { highest } = copy;
  for (const [key, row] of Object.entries(page)) {
    if (!row || key === SUCCESSOR) continue;
    if (row.isDoubtful) doubtful.push(key);
    if (compareStamps(row.stamp, highest) > 0) highest = row.stamp;
    rows[key] = withCopied(rows[key], row);
  }
  const sources = { ...copy.sources, [source]: { epoch: votes.epoch, doubtful } };
  const next = synced(written(state, node, { rows }), source);
  return withNode(next, node, {
    copy: { ...copy, sources, floor: joinFloors(copy.floor, votes.floor), highest },
  });
};

const finished = (state: State, node: string, doubtful: string[], { broken }: Scenario): State => {
  const { copy, disk } = state.nodes[node];
  const rows = { ...disk.rows, [SUCCESSOR]: undefined };
  for (const key of doubtful) rows[key] = { ...(rows[key] ?? DAMAGED_ROW), isDoubtful: true };
  const highest = broken === 'a promise below a copied proposal' ? NO_STAMP : copy.highest;
  const votes = firstVotes(disk.known, copy.floor, highest);
  return withNode(written(state, node, { votes, rows, lastVoted: votes.epoch }), node, {
    copy: undefined,
  });
};
