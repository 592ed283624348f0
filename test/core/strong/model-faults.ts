/** The faults of the model: a crash before a sync, a wiped disk and a damaged row. */
import {
  DAMAGED_ROW,
  NO_FLOOR,
  afterDamage,
  firstVotes,
} from '../../../src/core/strong/acceptor.ts';
import { NO_STAMP } from '../../../src/core/strong/ballots.ts';
import type { Step } from './explorer.ts';
import { attemptsIn, failed } from './model-rounds.ts';
import { synced, written } from './model-state.ts';
import type { Disk, Faults, Scenario, State } from './model-state.ts';

export function* faultSteps(state: State, scenario: Scenario): Iterable<Step<State>> {
  const { crash = '', wipe = '', damage = '' } = state.faults;
  const { broken } = scenario;
  for (const node of crash) {
    const { disk, durable = disk } = state.nodes[node];
    if (durable !== disk) yield [`${node} syncs`, synced(state, node)];
    yield [`${node} crashes`, restarted(spent(state, 'crash', node), node, durable, scenario)];
  }
  for (const node of wipe) {
    const { name, known } = state.nodes[node].disk;
    const disk =
      broken === 'a wiped disk that votes'
        ? { name, known, votes: firstVotes(known, NO_FLOOR, NO_STAMP), rows: {} }
        : { name: `${name}'`, known: 1, rows: {} };
    yield [`${node} is wiped`, restarted(spent(state, 'wipe', node), node, disk, scenario)];
  }
  for (const node of damage) {
    const { votes: held, rows } = state.nodes[node].disk;
    const votes = held && broken !== 'a promise not raised after damage' ? afterDamage(held) : held;
    const row = broken === 'a damaged row that votes' ? undefined : DAMAGED_ROW;
    for (const key of Object.keys(rows).filter((each) => rows[each])) {
      const next = written(spent(state, 'damage', node), node, {
        votes,
        rows: { ...rows, [key]: row },
      });
      yield [`${node} finds ${key} damaged`, synced(next, node)];
    }
  }
}

const spent = (state: State, fault: keyof Faults, node: string): State => ({
  ...state,
  faults: { ...state.faults, [fault]: state.faults[fault].replace(node, '') },
});

const restarted = (state: State, node: string, disk: Disk, scenario: Scenario): State => {
  const ended = attemptsIn(state, scenario)
    .filter(({ proposer, round }) => proposer === node && round)
    .reduce(failed, state);
  const starts = state.nodes[node].starts + 1;
  return { ...ended, nodes: { ...ended.nodes, [node]: { disk, starts, highest: 0, sequence: 0 } } };
};
