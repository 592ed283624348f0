/**
 * A model of RULES S2–S7. Every decision is made by the functions of `src/core/strong`; the order in
 * which `src/node/features/strong` calls them is restated in the files beside this one, and has to follow it.
 */
import { compareStamps, majorityOf } from '../../../src/core/strong/ballots.ts';
import type { Model, Step } from './explorer.ts';
import { answerOf, lateAccepts, reapingSteps, votersIn } from './model-acceptors.ts';
import { epochSteps } from './model-epochs.ts';
import { faultSteps } from './model-faults.ts';
import { isLinearizable, resultOf, withCall } from './model-history.ts';
import type { History } from './model-history.ts';
import { roundSteps } from './model-rounds.ts';
import { SUCCESSOR, initialState, registerOf } from './model-state.ts';
import type { Scenario, State } from './model-state.ts';

export const modelOf = (scenario: Scenario): Model<State> => {
  const steps = (state: State): Step<State>[] => [
    ...roundSteps(state, scenario),
    ...lateAccepts(state),
    ...epochSteps(state, scenario),
    ...reapingSteps(state, scenario),
    ...faultSteps(state, scenario),
  ];
  let initial = initialState(scenario);
  for (const label of scenario.given ?? []) {
    const possible = new Map(steps(initial));
    initial = possible.get(label);
    if (!initial) throw new Error(`"${label}" is none of: ${[...possible.keys()].join('; ')}`);
  }
  const keys = new Set(scenario.clients.flat().map(({ key }) => key));
  const violationIn = (state: State): string | undefined => {
    for (const key of keys) {
      const wrong = historiesOf(state, key).find((history) => !isLinearizable(history, key));
      if (wrong) return `not linearizable: ${JSON.stringify(wrong)}`;
    }
    return undefined;
  };
  return { initial, steps, violationIn };
};

/** The history, and what it becomes with one more get, for each majority that could answer now. */
const historiesOf = (state: State, key: string): History[] => {
  const values = new Set<Uint8Array>();
  for (const { number, acceptors } of key === SUCCESSOR ? state.epochs.slice(0, 1) : state.epochs) {
    const answers = votersIn(state, number)
      .flatMap((node) => answerOf(state, node, key) ?? [])
      .sort((a, b) => compareStamps(a.stamp, b.stamp));
    // Each of these is the highest of some majority.
    for (const { value } of answers.slice(majorityOf(acceptors.length) - 1)) values.add(value);
  }
  if (values.size === 0) return [state.history];
  return [...values].map((value) => {
    const result = resultOf({ type: 'state', state: registerOf(value).state });
    return withCall(state.history, 'last', { type: 'get', key, result });
  });
};
