/** Where a client sends an operation on a typed key, and when it may send it again. */
import * as assert from 'node:assert/strict';
import { RingTransport } from '../../../src/client/transport/ring-transport.ts';
import { suite } from '../../suite.ts';
import { answer, bytes, errorOf, failed, value, world } from '../world.ts';

const operate = suite('operations on their way');

const operated = (result) => ({ type: 'operated', results: [result], node: 'b', degraded: false });
/** The nodes that were sent requests of `type`, once for each. */
const askedFor = ({ dialled }, type) =>
  dialled.flatMap(({ address, heard }) =>
    heard.filter(({ request }) => request.type === type).map(() => new URL(address).hostname),
  );
const lastAsked = ({ dialled }, type) =>
  dialled.findLast(({ heard }) => heard.at(-1)?.request.type === type);

for (const [what, code, end] of [
  ['a lost connection', 'CONNECTION_LOST', (side) => side.events.closed(1006, 'gone')],
  ['a quorum that was not met', 'QUORUM_NOT_MET', (side) => answer(side, failed('QUORUM_NOT_MET'))],
  ['silence', 'TIMEOUT', () => undefined],
]) {
  operate(`a change is not sent again after ${what}`, async () => {
    const made = world();
    const failing = errorOf(made.client.increment('hits'));
    await made.clock.advance(0);
    end(made.dialled[0]);
    await made.clock.advance(10_000);
    const error = await failing;
    assert.deepEqual([error.code, error.outcome], [code, 'unknown']);
    assert.deepEqual(askedFor(made, 'operate'), ['a']);
  });
}

operate('a change is sent again after a refusal, and a read after a lost connection', async () => {
  const made = world();
  const { client, clock } = made;
  const adding = client.increment('hits');
  await clock.advance(0);
  answer(made.dialled[0], failed('QUORUM_NOT_MET', { outcome: 'refused' }));
  await clock.advance(100);
  answer(made.dialled[0], operated(1n));
  assert.equal(await adding, 1);
  const reading = client.counterOf('hits').read();
  made.dialled[0].events.closed(1006, 'gone');
  await clock.advance(500);
  answer(lastAsked(made, 'operate'), operated(bytes('1')));
  assert.equal(await reading, 1);
  assert.equal(askedFor(made, 'operate').length, 4);
});

operate(
  'a change of a strong key goes to another node after silence, with the same id',
  async () => {
    const made = world();
    const reading = made.client.get('first');
    await made.clock.advance(0);
    const addresses = ['ws://a:1', 'ws://b:1'];
    made.dialled[0].say(0, { type: 'ring-changed', ringVersion: 2, addresses, strong: ['s:'] });
    answer(made.dialled[0], value('x'));
    await reading;
    const adding = made.client.increment('s:hits');
    await made.clock.advance(1500);
    const [first, second] = made.dialled.map(
      ({ heard }) => heard.find(({ request }) => request.type === 'operate').request,
    );
    assert.deepEqual([second.putId, second.writtenAt], [first.putId, first.writtenAt]);
    assert.deepEqual([first.attempt, second.attempt], [1, 2]);
    answer(made.dialled[1], operated(1n));
    assert.equal(await adding, 1);
  },
);

/** A client of a, which has been told that b, c and a own every key, in that order. */
const knowingRing = async (gets) => {
  const md5 = () => new Uint8Array(16);
  const made = world(['ws://a:1'], {}, (seeds, options) => {
    return new RingTransport(seeds, { ...options, md5, gets });
  });
  const first = made.client.get('first');
  await made.clock.advance(0);
  const [side] = made.dialled;
  const nodes = ['a', 'b', 'c'].map((id) => ({ id, address: `ws://${id}:1`, health: 'healthy' }));
  const ring = { ringVersion: 1, partitions: 1, n: 3, r: 2, prefixes: [], owners: [[1, 2, 0]] };
  side.say(side.heard[0].id, { type: 'ring-is', nodes, ...ring });
  answer(side, value('x'));
  await first;
  await made.clock.advance(0);
  return made;
};

operate('operations go to the first owner, also where every node is an owner', async () => {
  const made = await knowingRing('owner');
  for (let total = 1n; total <= 4n; total++) {
    const adding = made.client.increment('hits');
    await made.clock.advance(0);
    answer(lastAsked(made, 'operate'), operated(total));
    await adding;
  }
  assert.deepEqual(askedFor(made, 'operate'), ['a', 'b', 'b', 'b']);
  made.behaviour.set('ws://b:1', 'refuse');
  made.dialled[1].events.closed(1006, 'gone');
  void made.client.increment('hits');
  assert.deepEqual(askedFor(made, 'operate'), ['a', 'a', 'b', 'b', 'b']);
});

operate(
  'a put of a strong key goes to the first owner, and elsewhere if that has no majority',
  async () => {
    const made = await knowingRing('client');
    made.dialled[0].say(0, { type: 'ring-changed', ringVersion: 1, addresses: [], strong: ['s:'] });
    void made.client.put('s:k', 'v');
    answer(lastAsked(made, 'put'), failed('QUORUM_NOT_MET', { outcome: 'refused', strong: true }));
    await made.clock.advance(100);
    assert.deepEqual(askedFor(made, 'put'), ['b', 'c']);
  },
);

operate('a client that reads the replicas itself leaves a typed key to a node', async () => {
  const made = await knowingRing('client');
  const reading = made.client.get('hits');
  const typed = { type: 'replica-is', role: 'owner', record: Uint8Array.of(2), context: bytes('') };
  answer(lastAsked(made, 'replica-get'), typed);
  answer(made.dialled[0], value('5'));
  assert.equal((await reading).text(), '5');
});

operate.run();
