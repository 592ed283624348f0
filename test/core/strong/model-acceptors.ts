/** The model's counterpart of `acceptor-service.ts`. An objection is the same as a lost message. */
import { accept, afterReaping, promise, standingOf } from '../../../src/core/strong/acceptor.ts';
import type { Standing } from '../../../src/core/strong/acceptor.ts';
import { NO_STAMP, compareStamps } from '../../../src/core/strong/ballots.ts';
import { withDropped } from '../../../src/core/strong/recent.ts';
import type { Step } from './explorer.ts';
import { registerOf, synced, written } from './model-state.ts';
import type { Answer, Proposal, Scenario, State, Term } from './model-state.ts';

const NO_ROW: Answer = { stamp: NO_STAMP, value: new Uint8Array(0) };

export const standingIn = (state: State, node: string, epoch: number): Standing => {
  const { name, known, votes } = state.nodes[node].disk;
  return standingOf({ node, disk: name }, state.epochs[known - 1], votes, epoch);
};

export const votersIn = (state: State, epoch: number): string[] =>
  Object.keys(state.nodes).filter((node) => standingIn(state, node, epoch) === 'voting');

/** What a voter reports of `key`; undefined if it abstains. */
export const answerOf = (state: State, node: string, key: string): Answer | undefined => {
  const row = state.nodes[node].disk.rows[key];
  return row?.isDoubtful ? undefined : (row ?? NO_ROW);
};

export const promised = (state: State, node: string, term: Term): State | undefined => {
  const held = state.nodes[node].disk.votes;
  const votes = promise(held, term);
  if (votes === 'preempted') return undefined;
  return votes === held ? state : written(state, node, { votes });
};

export const accepted = (
  state: State,
  node: string,
  { key, stamp, value }: Proposal,
): State | undefined => {
  if (standingIn(state, node, stamp.epoch) !== 'voting') return undefined;
  const { votes: held, rows } = state.nodes[node].disk;
  const votes = accept(held, rows[key], stamp);
  if (votes === 'preempted') return undefined;
  if (votes === held && answerOf(state, node, key)?.stamp === stamp) return state;
  return written(state, node, {
    votes,
    rows: { ...rows, [key]: { stamp, value, isDoubtful: false } },
  });
};

/** Accepts whose answer is lost, or comes when nobody waits for it. */
export function* lateAccepts(state: State): Iterable<Step<State>> {
  for (const [name, proposal] of Object.entries(state.proposals)) {
    for (const node in state.nodes) {
      const next = accepted(state, node, proposal);
      if (next && next !== state) yield [`${node} accepts ${name} unheard`, next];
    }
  }
}

/** S7. The acceptors are asked one by one, and each may get the order to reap at any later time. */
export function* reapingSteps(state: State, { reaps, broken }: Scenario): Iterable<Step<State>> {
  if (!reaps) return;
  for (const [node, { disk }] of Object.entries(state.nodes)) {
    for (const [key, row] of Object.entries(disk.rows)) {
      if (!row || row.isDoubtful || standingIn(state, node, row.stamp.epoch) !== 'voting') continue;
      const { stamp } = row;
      const { state: held, recent } = registerOf(row.value);
      const order = compareStamps(stamp, state.reaping[key]?.stamp ?? NO_STAMP);
      if (held.value !== undefined || order < 0) continue;
      const holders = order === 0 ? state.reaping[key].holders : {};
      if (!holders[node]) {
        const reaping = {
          ...state.reaping,
          [key]: { stamp, holders: { ...holders, [node]: true } },
        };
        yield [`${node} reports the delete`, { ...synced(state, node), reaping }];
      } else if (state.epochs[stamp.epoch - 1].acceptors.every((each) => holders[each.node])) {
        const forgotten = withDropped(recent.forgotten, recent.writes);
        const floor = { stamp, version: held.version, forgotten };
        const votes =
          broken === 'reaping without a floor' ? disk.votes : afterReaping(disk.votes, floor);
        yield [
          `${node} reaps`,
          written(state, node, { votes, rows: { ...disk.rows, [key]: undefined } }),
        ];
      }
    }
  }
}
