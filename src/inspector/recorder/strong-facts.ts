/** What the records of strong requests and of their rounds say: phases and ballots, never values. */
import type { ConsensusInput } from '../../../actors/consensus.ts';
import type { StrongRequestContext, StrongRequestInput } from '../../../actors/strong-request.ts';
import type { StrongCommand } from '../../core/strong/commands.ts';
import type { Facts } from '../data/records.ts';

/** What a port call does, the node that it addresses, and its facts. */
export type CallParts = readonly [what: string, peer: string | undefined, facts: Facts | undefined];

const isRound = (input: object): input is ConsensusInput => 'ballot' in input;
const isRequest = (input: object): input is StrongRequestInput => 'readers' in input;

/** Empty for the input of any other machine. */
export const strongInputFacts = (input: object): Facts => {
  if (isRequest(input)) {
    const { asked, epoch } = input;
    return { command: commandText(asked.command), epoch, ...(asked.isRetry && { retry: true }) };
  }
  if (!isRound(input)) return {};
  const { epoch, ballot, acceptors, isPrepared } = input;
  return { epoch, ballot: ballot.number, acceptors, ...(isPrepared && { prepare: 'skipped' }) };
};

const commandText = (command: StrongCommand): string => {
  if (command.type !== 'put') return command.type;
  return command.value === undefined ? 'delete' : 'put';
};

/** One for each node that a call addresses. Undefined unless it is a message about a strong key. */
export const strongCalls = (
  input: object,
  name: string,
  given: readonly unknown[],
): readonly CallParts[] | undefined => {
  if (isRound(input) && (name === 'prepare' || name === 'accept')) {
    const facts = { epoch: input.epoch, ballot: input.ballot.number };
    return input.acceptors.map((node) => [`strong.${name}`, node, facts]);
  }
  if (!isRequest(input)) return undefined;
  if (name === 'read') return input.readers.map((node) => ['strong.read', node, undefined]);
  if (name !== 'submit') return undefined;
  return [['strong.request', (given[0] as StrongRequestContext).proposer, undefined]];
};

/** Who has voted in the present phase, from the context of a round. */
export const voteFacts = (context: object | undefined): Facts | undefined => {
  const { input, voters } = (context ?? {}) as {
    input?: ConsensusInput;
    voters?: readonly string[];
  };
  return input && voters && { votes: voters, majority: input.majority };
};
