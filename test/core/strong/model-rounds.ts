/**
 * The model's counterpart of `proposer.ts` and the two machines. A question and its answer are one
 * step, and a client is answered as early as it can be, which leaves the fewest orders open.
 */
import { joinFloors } from '../../../src/core/strong/acceptor.ts';
import { compareBallots, majorityOf } from '../../../src/core/strong/ballots.ts';
import { whole } from '../../../src/core/base/slices.ts';
import { applyCommands } from '../../../src/core/strong/commands.ts';
import type { StrongCommand } from '../../../src/core/strong/commands.ts';
import { NO_STATE } from '../../../src/core/strong/register.ts';
import { highestOf, isAgreed } from '../../../src/core/strong/tally.ts';
import type { Step } from './explorer.ts';
import { accepted, answerOf, promised, standingIn, votersIn } from './model-acceptors.ts';
import { withSuccessor } from './model-epochs.ts';
import { resultOf, withCall } from './model-history.ts';
import type { Result } from './model-history.ts';
import { SUCCESSOR, registerOf, synced, valueOf, withNode } from './model-state.ts';
import type {
  Answer,
  Break,
  Client,
  Operation,
  Round,
  Scenario,
  State,
  Term,
} from './model-state.ts';
import { TERMS } from './terms.ts';

/** The present try of a client. `id` names its operation: `2.1` is the first of the second client. */
type Attempt = Operation &
  Client & {
    readonly client: number;
    readonly id: string;
    readonly proposer: string | undefined;
    readonly isLast: boolean;
    readonly broken: Break | undefined;
  };

export const attemptsIn = (state: State, { clients, broken }: Scenario): Attempt[] =>
  state.clients.flatMap(({ at, tries, round }, client) => {
    if (at === clients[client].length) return [];
    const id = `${client + 1}.${at + 1}`;
    const {
      type,
      via,
      key,
      value = type === 'put' || type === 'ifAbsent' ? id : undefined,
    } = clients[client][at];
    const isLast = at + 1 === clients[client].length && tries + 1 >= via.length;
    return {
      type,
      via,
      key,
      value,
      at,
      tries,
      round,
      client,
      id,
      proposer: via[tries],
      isLast,
      broken,
    };
  });

export function* roundSteps(state: State, scenario: Scenario): Iterable<Step<State>> {
  const attempts = attemptsIn(state, scenario);
  for (const attempt of attempts) {
    const { id, type, key, proposer, round, isLast } = attempt;
    const queue = attempts.filter((each) => each.proposer === proposer && each.key === key);
    if (type === 'read') yield* readSteps(state, attempt);
    else if (round?.phase === 'preparing') yield* prepareSteps(state, attempt);
    else if (round?.phase === 'accepting') yield* acceptSteps(state, attempt);
    else if (queue.every((each) => !each.round)) yield* beginSteps(state, attempt);
    // A round for whose end nothing waits may as well stay open.
    if (round && (!isLast || queue.length > 1)) yield [`${id} times out`, failed(state, attempt)];
  }
}

const withRound = (state: State, attempt: Attempt, round: Round | undefined): State => {
  const { client, at, tries, id, type, key, value } = attempt;
  const history = withCall(state.history, id, { type, key, value });
  return { ...state, history, clients: state.clients.with(client, { at, tries, round }) };
};

const answered = (state: State, { client, at, id }: Attempt, result: Result): State => ({
  ...state,
  clients: state.clients.with(client, { at: at + 1, tries: 0 }),
  history:
    result.type === 'forgotten'
      ? state.history
      : { ...state.history, [id]: { ...state.history[id], result } },
});

export const failed = (state: State, attempt: Attempt): State => {
  const { client, at, tries, via, round, proposer, broken } = attempt;
  const next = tries + 1 < via.length ? { at, tries: tries + 1 } : { at: at + 1, tries: 0 };
  const ended = { ...state, clients: state.clients.with(client, next) };
  const givesUp =
    round?.phase === 'accepting' && broken !== 'a ballot kept after a failed proposal';
  return givesUp ? withoutTerm(ended, proposer, round.proposal.stamp) : ended;
};

const isOfTerm = (stamp: Term | undefined, term: Term): boolean =>
  stamp?.epoch === term.epoch && compareBallots(stamp, term) === 0;

const withoutTerm = (state: State, node: string, term: Term): State =>
  isOfTerm(state.nodes[node].term, term) ? withNode(state, node, { term: undefined }) : state;

const isMajority = (state: State, epoch: number, answers: object): boolean =>
  Object.keys(answers).length >= majorityOf(state.epochs[epoch - 1].acceptors.length);

const isSettled = (answers: Answer[], epoch: number, broken: Break | undefined): boolean =>
  broken === 'a read without write-back' ||
  isAgreed(answers, broken === 'copies taken as agreed' ? answers[0].stamp.epoch : epoch);

/** S4. The reader may know any of the epochs. */
function* readSteps(state: State, attempt: Attempt): Iterable<Step<State>> {
  const { id, key, round, broken } = attempt;
  for (const epoch of round ? [round.epoch] : state.epochs.map(({ number }) => number)) {
    for (const node of votersIn(state, epoch)) {
      const answer = answerOf(state, node, key);
      if (!answer || round?.answers[node]) continue;
      const answers = { ...round?.answers, [node]: answer };
      const seen = Object.values<Answer>(answers);
      if (!isSettled(seen, epoch, broken)) continue;
      const next = withRound(synced(state, node), attempt, { phase: 'reading', epoch, answers });
      const result = resultOf({ type: 'state', state: registerOf(highestOf(seen).value).state });
      yield [
        `${node} answers ${id}`,
        isMajority(state, epoch, answers) ? answered(next, attempt, result) : next,
      ];
    }
  }
}

function* beginSteps(state: State, attempt: Attempt): Iterable<Step<State>> {
  const { id, key, proposer } = attempt;
  const { disk, starts, highest, term: held } = state.nodes[proposer];
  const { known: epoch, votes } = disk;
  if (standingIn(state, proposer, epoch) !== 'voting' || (key === SUCCESSOR && epoch > 1)) return;
  const isHeld = held?.epoch === epoch && compareBallots(held, votes.promised) >= 0;
  const number = Math.max(highest, votes.promised.number) + 1;
  const term = isHeld ? held : { epoch, number, proposer: `${proposer}${starts}` };
  const round = { phase: 'preparing', epoch, term, answers: {} } as const;
  const next = withRound(withNode(state, proposer, { term, highest: term.number }), attempt, round);
  const own = answerOf(state, proposer, key);
  if (isOfTerm(own?.stamp, term)) yield [`${id} skips phase 1`, applied(next, attempt, term, [])];
  else yield [`${id} begins`, own ? promised(next, proposer, term) : next];
}

function* prepareSteps(state: State, attempt: Attempt): Iterable<Step<State>> {
  const { id, key, round, broken } = attempt;
  const { epoch, term, answers } = round;
  if (isMajority(state, epoch, answers)) {
    yield [`${id} applies`, applied(state, attempt, term, Object.values(answers))];
    return;
  }
  for (const node of votersIn(state, epoch)) {
    const answer = answerOf(state, node, key);
    const next = answer && !answers[node] && promised(state, node, term);
    if (!next) continue;
    const { floor } = next.nodes[node].disk.votes;
    const heard = { ...round, answers: { ...answers, [node]: { ...answer, floor } } };
    const stored = broken === 'a promise not synced' ? next : synced(next, node);
    yield [`${node} promises ${id}`, withRound(stored, attempt, heard)];
  }
}

const commandOf = ({ type, value }: Attempt): StrongCommand => {
  if (type === 'get' || type === 'write-back') return { type };
  const seen = type === 'ifAbsent' ? { version: 0, hasValue: false } : undefined;
  return { type: 'put', value: value && { bytes: Buffer.from(value), isTyped: false }, seen };
};

/** Without `promises` it goes on from the proposer's own row. */
const applied = (state: State, attempt: Attempt, term: Term, promises: Answer[]): State => {
  const { key, via, tries, proposer, broken } = attempt;
  const { rows, votes } = state.nodes[proposer].disk;
  const before = registerOf((promises.length > 0 ? highestOf(promises) : rows[key]).value);
  const floor = [...promises, votes].flatMap((each) => each?.floor ?? []).reduce(joinFloors);
  const queued = {
    command: commandOf(attempt),
    id: broken === 'a retry that is not recognised' ? `${attempt.id} ${tries}` : attempt.id,
    issuedAt: TERMS.nowMs + attempt.at,
    isRetry: [...via].slice(0, tries).some((earlier) => earlier !== proposer),
    wasProposed: via[tries - 1] === proposer,
  };
  const { register, outcomes } = whole(applyCommands(before, [queued], { ...TERMS, floor }));
  const result = resultOf(outcomes[0]);
  if (register === before && promises.length === 0) return state;
  if (register === before && isSettled(promises, term.epoch, broken))
    return answered(state, attempt, result);
  const dropsFloor = broken === 'a new row without the floor' && outcomes[0].state === NO_STATE;
  return proposed(state, attempt, term, valueOf(dropsFloor ? before : register), result);
};

const proposed = (
  state: State,
  attempt: Attempt,
  term: Term,
  value: Uint8Array,
  result: Result,
): State => {
  const { id, key, tries, proposer } = attempt;
  const sequence = state.nodes[proposer].sequence + 1;
  const proposal = { key, stamp: { ...term, sequence }, value };
  const proposals = { ...state.proposals, [id + "'".repeat(tries)]: proposal };
  const sent = { ...withNode(state, proposer, { sequence }), proposals };
  const next = accepted(sent, proposer, proposal) ?? withoutTerm(sent, proposer, term);
  return withRound(next, attempt, {
    phase: 'accepting',
    epoch: term.epoch,
    proposal,
    result,
    answers: {},
  });
};

function* acceptSteps(state: State, attempt: Attempt): Iterable<Step<State>> {
  const { id, key, round } = attempt;
  const { epoch, proposal, result } = round;
  for (const node in state.nodes) {
    const stored = !round.answers[node] && accepted(state, node, proposal);
    if (!stored) continue;
    const answers = { ...round.answers, [node]: true };
    let next = withRound(synced(stored, node), attempt, { ...round, answers });
    if (isMajority(state, epoch, answers)) {
      next = answered(next, attempt, result);
      if (key === SUCCESSOR && state.epochs.length === epoch) {
        next = withSuccessor(next, registerOf(proposal.value).state.value.bytes.toString());
      }
    }
    yield [`${node} accepts ${id}`, next];
  }
}
