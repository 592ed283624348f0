/** Many puts at once: what each of them ends with when the first try of all went wrong. */
import * as assert from 'node:assert/strict';
import { clientOver } from '../../../src/client/direct-transport.ts';
import type { PutOne } from '../../../src/client/api/many.ts';
import type { ErrorCode } from '../../../src/core/base/errors.ts';
import type { AppliedReply, ClientHandler } from '../../../src/wire/client-messages.ts';
import type { FailedReply } from '../../../src/wire/peer-messages.ts';
import { suite } from '../../suite.ts';
import {
  APPLIED,
  FakeClock,
  answer,
  bytes,
  failed,
  fakeRandom,
  putsHeard,
  world,
} from '../world.ts';
import type { NodeSide, World } from '../world.ts';

const many = suite('many puts');

const ENTRIES = ['a', 'b'].map((key) => ({ key, value: 'x', context: bytes('seen') }));

/** Code and outcome of each, in the order of the entries. */
const putting = async ({ client }: World): Promise<readonly string[]> => {
  const results: PutOne[] = [];
  for await (const one of client.putMany(ENTRIES)) results.push(one);
  return results
    .sort((a, b) => a.index - b.index)
    .map(({ error }) => (error === undefined ? 'applied' : `${error.code} ${error.outcome}`));
};

const answerAll = (side: NodeSide, reply: typeof APPLIED): void => {
  for (const { id, request } of side.heard.splice(0)) {
    if (request.type === 'put') side.say(id, reply);
  }
};

const answerParts = (side: NodeSide, codes: readonly ErrorCode[]): void => {
  const { id } = side.heard.at(-1)!;
  codes.forEach((code, index) => {
    const failure = { type: 'failed', code, message: 'as the test wants', details: {} } as const;
    side.say(id, { type: 'part', index, answer: failure });
  });
  side.say(id, { type: 'done' });
};

const typesHeard = ({ dialled }: World): readonly string[] =>
  dialled.flatMap(({ heard }) => heard.map(({ request }) => request.type));

many('goes on one by one, as second attempts, when the node of the first is lost', async () => {
  const w = world(undefined, { retriesMax: 0 });
  const results = putting(w);
  await w.clock.advance(0);
  w.dialled[0]!.events.closed(1006, 'gone');
  await w.clock.advance(100);
  const again = w.dialled[1]!.heard.map(({ request }) => request);
  assert.deepEqual(
    again.map((put) => put.type === 'put' && put.attempt),
    [2, 2],
  );
  answerAll(w.dialled[1]!, failed('OVERLOADED'));
  assert.deepEqual(await results, ['OVERLOADED unknown', 'OVERLOADED unknown']);
});

many(
  'puts refused for their date are made anew by the time the node told, as single ones',
  async () => {
    const w = world();
    const results = putting(w);
    await w.clock.advance(0);
    const [side] = w.dialled;
    const { id } = side!.heard.at(-1)!;
    const now = w.clock.wallMs() - 7_200_000;
    const answer = {
      type: 'failed',
      code: 'BAD_TIMESTAMP',
      message: '',
      details: { now },
    } as const;
    for (const index of [0, 1]) side!.say(id, { type: 'part', index, answer });
    side!.say(id, { type: 'done' });
    await w.clock.advance(0);
    const again = putsHeard(w);
    assert.deepEqual(
      again.map((put) => [put.writtenAt, put.attempt, put.contexts]),
      [
        [now, 1, [bytes('seen')]],
        [now, 1, [bytes('seen')]],
      ],
    );
    answerAll(side!, APPLIED);
    assert.deepEqual(await results, ['applied', 'applied']);
  },
);

many('refuses an option of one entry, which would be ignored', () => {
  const { client } = world();
  const entries = ['a', 'b'].map((key) => ({ key, value: 'x', ttlMs: 1000 }));
  assert.throws(
    () => client.putMany(entries),
    /^CoterieError: ttlMs is not an option of a single entry/,
  );
  client.putMany([{ key: 'a', value: 'x' }], { ttlMs: 1000 });
});

many('begins when it is called, also for those who never look at the results', async () => {
  const w = world();
  w.client.putMany(ENTRIES);
  await w.clock.advance(0);
  assert.deepEqual(typesHeard(w), ['put-many']);
  answer(w.dialled[0], failed('INTERNAL'));
  await w.clock.advance(100);
  answerAll(w.dialled[0]!, failed('FORBIDDEN'));
  await w.clock.advance(5000);
  assert.equal(w.clock.pending, 0);
});

many('has a few batches under way at a time, and asks for the next when one is done', async () => {
  const w = world();
  const entries = Array.from({ length: 32 * 7 }, (_, i) => ({ key: `k${i}`, value: 'x' }));
  w.client.putMany(entries);
  for (const heard of [4, 5, 6, 7, 7]) {
    await w.clock.advance(0);
    assert.equal(typesHeard(w).length, heard);
    const { id, request } = w.dialled[0]!.heard[heard - 4]!;
    assert.ok(request.type === 'put-many');
    request.requests.forEach((_, index) =>
      w.dialled[0]!.say(id, { type: 'part', index, answer: APPLIED as AppliedReply }),
    );
    w.dialled[0]!.say(id, { type: 'done' });
  }
});

many('asks for fewer at a time after a busy node refused some', async () => {
  const w = world();
  w.client.putMany(Array.from({ length: 128 * 7 }, (_, i) => ({ key: `k${i}`, value: 'x' })));
  await w.clock.advance(0);
  const { heard, say } = w.dialled[0]!;
  const end = async (batch: number, reply: AppliedReply | FailedReply): Promise<void> => {
    const { id, request } = heard[batch]!;
    assert.ok(request.type === 'put-many');
    request.requests.forEach((_, index) => say(id, { type: 'part', index, answer: reply }));
    say(id, { type: 'done' });
    await w.clock.advance(0);
  };
  await end(0, failed('OVERLOADED', { retryAfterMs: 1000 }) as FailedReply);
  await end(1, APPLIED as AppliedReply);
  await end(2, APPLIED as AppliedReply);
  const sizes = heard.map(({ request }) => request.type === 'put-many' && request.requests.length);
  assert.deepEqual(sizes, [32, 32, 32, 32, 17, 18]);
});

many('sends nothing again once the deadline has passed', async () => {
  const w = world(['ws://a:1']);
  const results = putting(w);
  await w.clock.advance(5000);
  assert.deepEqual(await results, ['TIMEOUT unknown', 'TIMEOUT unknown']);
  assert.deepEqual(typesHeard(w), ['put-many', 'cancel']);
});

many(
  'sends again what may pass, after a pause, and nothing that was refused for good',
  async () => {
    const w = world();
    const results = putting(w);
    await w.clock.advance(0);
    answerParts(w.dialled[0]!, ['TOO_MANY_SIBLINGS', 'OVERLOADED']);
    await w.clock.advance(0);
    assert.deepEqual(typesHeard(w), ['put-many']);
    await w.clock.advance(100);
    assert.deepEqual(typesHeard(w), ['put-many', 'put']);
    answerAll(w.dialled[0]!, APPLIED);
    assert.deepEqual(await results, ['TOO_MANY_SIBLINGS refused', 'applied']);
  },
);

many('sends nothing again where nothing is to be tried again', async () => {
  const w = world(undefined, { retriesMax: 0 });
  const results = putting(w);
  await w.clock.advance(0);
  answerParts(w.dialled[0]!, ['OVERLOADED', 'OVERLOADED']);
  assert.deepEqual(await results, ['OVERLOADED refused', 'OVERLOADED refused']);
  assert.deepEqual(typesHeard(w), ['put-many']);
});

many('lets the others go on when all were refused for the sake of one', async () => {
  const w = world(undefined, { retriesMax: 0 });
  const results = putting(w);
  await w.clock.advance(0);
  answer(w.dialled[0], failed('VALUE_TOO_LARGE', { index: 1 }));
  await w.clock.advance(0);
  assert.deepEqual(typesHeard(w), ['put-many', 'put', 'put']);
  answerAll(w.dialled[0]!, APPLIED);
  assert.deepEqual(await results, ['applied', 'applied']);
});

many('asks again only for those without an answer when the node is lost', async () => {
  const w = world();
  const results = putting(w);
  await w.clock.advance(0);
  const { id } = w.dialled[0]!.heard[0]!;
  const refused = failed('TOO_MANY_SIBLINGS') as FailedReply;
  w.dialled[0]!.say(id, { type: 'part', index: 0, answer: refused });
  w.dialled[0]!.events.closed(1006, 'gone');
  await w.clock.advance(100);
  assert.deepEqual(typesHeard(w), ['put-many', 'put']);
  answerAll(w.dialled[1]!, APPLIED);
  assert.deepEqual(await results, ['TOO_MANY_SIBLINGS refused', 'applied']);
});

many('tells each once, though a node answers one twice and one that nobody asked for', async () => {
  const w = world();
  const results = w.client.putMany(ENTRIES);
  await w.clock.advance(0);
  const { id } = w.dialled[0]!.heard[0]!;
  for (const index of [0, 0, 7, 1]) {
    w.dialled[0]!.say(id, { type: 'part', index, answer: APPLIED as AppliedReply });
  }
  w.dialled[0]!.say(id, { type: 'done' });
  const told: number[] = [];
  for await (const { index } of results) told.push(index);
  assert.deepEqual(told, [0, 1]);
});

many('sends large values in messages of their own, which a node takes', async () => {
  const w = world();
  const value = new Uint8Array(600 * 1024);
  w.client.putMany(['a', 'b', 'c'].map((key) => ({ key, value })));
  await w.clock.advance(0);
  assert.deepEqual(typesHeard(w), ['put-many', 'put-many', 'put-many']);
});

many('stays unknown when nobody can be asked again', async () => {
  const w = world(['ws://a:1']);
  const results = putting(w);
  await w.clock.advance(0);
  w.behaviour.set('ws://a:1', 'refuse');
  w.dialled[0]!.events.closed(1006, 'gone');
  await w.clock.advance(5000);
  assert.deepEqual(await results, ['UNREACHABLE unknown', 'UNREACHABLE unknown']);
});

many('stays unknown when the client is closed at once', async () => {
  const w = world();
  const results = putting(w);
  await w.clock.advance(0);
  await w.client.close('now');
  assert.deepEqual(await results, ['CANCELLED unknown', 'CANCELLED unknown']);
  assert.equal(w.clock.pending, 0);
});

many('begins nothing once the client is closing', async () => {
  const w = world();
  const early = putting(w);
  await w.clock.advance(0);
  const closing = w.client.close();
  assert.deepEqual(await putting(w), ['CANCELLED refused', 'CANCELLED refused']);
  answer(w.dialled[0], failed('INTERNAL'));
  await w.clock.advance(100);
  answerAll(w.dialled[0]!, APPLIED);
  assert.deepEqual(await early, ['applied', 'applied']);
  await closing;
});

many('is drained on close to the end of what goes on by itself', async () => {
  const w = world();
  const results = putting(w);
  await w.clock.advance(0);
  const closing = w.client.close();
  answer(w.dialled[0], failed('INTERNAL'));
  await w.clock.advance(100);
  answerAll(w.dialled[0]!, APPLIED);
  assert.deepEqual(await results, ['applied', 'applied']);
  await closing;
  assert.equal(w.dialled[0]!.state, 'closed');
});

many('hands out tens of thousands of results without a pause', async () => {
  const found = { type: 'value', state: 'never-seen', values: [], context: bytes('seen') } as const;
  const handler: ClientHandler = {
    welcome: () => assert.fail('nobody says hello in one process'),
    handle: (request, reply) => {
      assert.ok(request.type === 'get-many');
      request.requests.forEach((_, index) => reply({ type: 'part', index, answer: found }));
      reply({ type: 'done' });
    },
  };
  const store = clientOver(handler, { clock: new FakeClock(), random: fakeRandom() });
  const results = store.getMany(Array.from({ length: 60_000 }, (_, i) => `k${i}`));
  // By then all are there.
  await new Promise(setImmediate);
  const before = process.cpuUsage();
  let heard = 0;
  for await (const { error } of results) heard += error === undefined ? 1 : 0;
  assert.equal(heard, 60_000);
  const { user } = process.cpuUsage(before);
  assert.ok(user < 1_000_000, `${user / 1000} ms`);
});

many.run();
