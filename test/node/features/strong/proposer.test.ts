/** Which commands a proposer takes into a round (RULES S3, S6). */
import * as assert from 'node:assert/strict';
import { NO_STAMP } from '../../../../src/core/strong/ballots.ts';
import { firstVotes, NO_FLOOR } from '../../../../src/core/strong/acceptor.ts';
import { Proposer } from '../../../../src/node/features/strong/proposer.ts';
import { SUCCESSOR } from '../../../../src/wire/strong-messages.ts';
import { suite } from '../../../suite.ts';

const test = suite('a proposer');
const shard = '0 default';

test('refuses the successor of an earlier epoch, and proposes it in no round', () => {
  const [replies, rounds] = [[], []];
  const dependencies = {
    self: 'a',
    start: 'first',
    state: () => 'serving',
    store: { refusalOf: () => undefined },
    acceptor: { rowOf: () => undefined },
    rows: { votes: new Map([[shard, firstVotes(2, NO_FLOOR, NO_STAMP)]]) },
    shards: {
      epochOf: () => ({ number: 2, acceptors: [{ node: 'a' }] }),
      standingIn: () => 'voting',
      inReach: () => ['a'],
    },
    nursery: {
      nextRequest: () => 9,
      deliver: (request, { reply }) => reply && replies.push([request, reply.code]),
      bear: (_, { members }) => rounds.push(members),
    },
  };
  // A request that submits itself hears the refusal only after that call.
  const proposer = new Proposer(dependencies, () => true);
  for (const epoch of [1, 2]) proposer.add({ shard, key: SUCCESSOR }, { request: epoch, epoch });
  assert.deepEqual(replies, [[1, 'NOT_READY']]);
  assert.deepEqual(rounds, [[2]]);
});

test.run();
