/** A client checks who answers at an address, and asks no node of another cluster. */
import * as assert from 'node:assert/strict';
import { connect } from '../../../src/client/index.ts';
import { RingTransport } from '../../../src/client/transport/ring-transport.ts';
import { SocketTransport } from '../../../src/client/transport/socket-transport.ts';
import { keyOfText, nodeId } from '../../../src/core/base/ids.ts';
import { suite } from '../../suite.ts';
import { APPLIED, answer, errorOf, putsHeard, value, world } from '../world.ts';
import type { World } from '../world.ts';

const known = suite('who answers');

/** Lets time pass, while the nodes at the addresses of `others` welcome as they say there. */
const greeting = (w: World, others: Record<string, { cluster?: string; node?: string }>) => {
  for (const address of Object.keys(others)) w.behaviour.set(address, 'silent');
  return async (ms: number) => {
    for (let left = ms; left > 0; left -= 10) {
      await w.clock.advance(10);
      for (const { address, say } of w.dialled) {
        if (address in others) say(1, { ...w.welcome(address), ...others[address] } as never);
      }
    }
  };
};

for (const [cluster, reason] of [
  ['c2', /b runs in another cluster, c2, not in c1/],
  ['', /b is in no cluster yet/],
] as const) {
  known(`after a failover a node of cluster "${cluster}" is passed over`, async () => {
    const w = world(['ws://a:1']);
    w.learn.push('ws://b:1', 'ws://c:1');
    const pass = greeting(w, { 'ws://b:1': { cluster } });
    const reasons: string[] = [];
    w.client.on((event) => event.type === 'disconnected' && reasons.push(event.reason));
    const writing = w.client.put('cart', 'milk');
    await w.clock.advance(0);
    w.behaviour.set('ws://a:1', 'refuse');
    w.dialled[0]!.events.closed(1006, 'gone');
    await pass(1000);
    const asked = w.dialled.filter(({ heard }) => heard.length > 0);
    assert.deepEqual(
      asked.map(({ address }) => address),
      ['ws://a:1', 'ws://c:1'],
    );
    assert.match(reasons.join(), reason);
    answer(asked[1], APPLIED);
    await writing;
  });
}

for (const [meant, reason] of [
  [{ cluster: 'c9' }, /a runs in another cluster, c1, not in c9/],
  [{ node: 'n7' }, /belongs to node a, not to n7/],
] as const) {
  known(`the wrong node at the only address is refused at once: ${reason.source}`, async () => {
    const w = world(
      ['ws://a:1'],
      {},
      (seeds, options) => new SocketTransport(seeds, { ...options, ...meant }),
    );
    const writing = errorOf(w.client.put('cart', 'milk'));
    await w.clock.advance(0);
    const { code, outcome, message } = await writing;
    assert.deepEqual([code, outcome, putsHeard(w)], ['UNREACHABLE', 'refused', []]);
    assert.match(message, reason);
  });
}

known('an owner is not asked if a node of another cluster has its id and address', async () => {
  const md5 = () => new Uint8Array(16);
  const w = world(
    ['ws://a:1'],
    {},
    (seeds, options) => new RingTransport(seeds, { ...options, md5, gets: 'owner' }),
  );
  const pass = greeting(w, { 'ws://b:1': { cluster: 'c2' } });
  const first = w.client.get('before the ring is known');
  await w.clock.advance(0);
  const nodes = ['a', 'b'].map((id) => ({
    id: nodeId(id),
    address: `ws://${id}:1`,
    health: 'down',
  }));
  const ring = { ringVersion: 1, partitions: 1, n: 1, prefixes: [], nodes, owners: [[1]] };
  w.dialled[0]!.say(w.dialled[0]!.heard[0]!.id, { type: 'ring-is', ...ring });
  answer(w.dialled[0], value());
  await Promise.all([first, pass(20)]);
  const writing = w.client.put('cart', 'milk');
  const b = w.dialled.find(({ address }) => address === 'ws://b:1')!;
  assert.deepEqual([b.state, b.heard], ['closed', []]);
  answer(w.dialled[0], APPLIED);
  await writing;
});

known('a joining node is asked again for its cluster once it has a ring', async () => {
  const w = world(['ws://a:1']);
  const joining = greeting(w, { 'ws://a:1': { cluster: '' } });
  const reading = w.client.status();
  await joining(10);
  answer(w.dialled[0], { type: 'status-is', status: {} });
  await reading;
  w.behaviour.clear();
  w.dialled[0]!.say(0, { type: 'ring-changed', ringVersion: 1, addresses: [] });
  await w.clock.advance(100);
  const pass = greeting(w, { 'ws://a:1': { cluster: 'c2' } });
  w.dialled[1]!.events.closed(1006, 'gone');
  const writing = errorOf(w.client.put('cart', 'milk'));
  await pass(200);
  assert.match((await writing).message, /another cluster, c2, not in c1/);
});

/** A client that needs `stock:`, of nodes that have the strong prefixes in `declared`. */
const needingStock = (seeds, declared, { Transport = SocketTransport, ...more } = {}) =>
  world(
    seeds,
    {},
    (all, options) => new Transport(all, { ...options, strong: [keyOfText('stock:')], ...more }),
    {
      welcomeOf: (node) =>
        declared[node] === 'joining' ? { cluster: '' } : { strong: declared[node]?.map(keyOfText) },
    },
  );
const askedIn = (w) =>
  w.dialled.filter(({ heard }) => heard.length > 0).map(({ address }) => address);

known('a required prefix is strong if it begins with a declared one', async () => {
  for (const prefix of ['stock:', 'sto']) {
    const w = needingStock(['ws://a:1'], { a: ['lock:', prefix] });
    void w.client.put('stock:lamp', '3');
    await w.clock.advance(0);
    assert.equal(putsHeard(w).length, 1);
  }
});

known('without a required prefix, calls fail until it is declared', async () => {
  for (const [seeds, wrong] of [
    [['ws://a:1'], ['stocks:']],
    [['ws://a:1', 'ws://b:1'], ['stock:lamp']],
    [['ws://a:1', 'ws://dead:1', 'ws://b:1'], undefined],
    [['ws://a:1', 'ws://b:1', 'ws://dead:1'], undefined],
  ]) {
    const declared = { a: wrong, b: wrong };
    const w = needingStock(seeds, declared);
    w.behaviour.set('ws://dead:1', 'refuse');
    for (let call = 0; call < 3; call++) {
      const writing = errorOf(w.client.put('stock:lamp', '3'));
      await w.clock.advance(5000);
      const { code, outcome, message } = await writing;
      assert.deepEqual([code, outcome, askedIn(w)], ['BAD_ARGUMENT', 'refused', []]);
      assert.match(message, new RegExp(`stock: is not strong .*: ${wrong ?? 'none'}\\)`));
    }
    declared.a = declared.b = ['stock:'];
    void w.client.put('stock:lamp', '3');
    await w.clock.advance(1000);
    assert.equal(putsHeard(w).length, 1);
  }
});

known('a node without a required prefix is passed over, also after a reconnect', async () => {
  const declared = { a: [], b: ['stock:'], c: [] };
  const w = needingStock(['ws://a:1', 'ws://b:1', 'ws://c:1'], declared);
  const writing = errorOf(w.client.put('stock:lamp', '3'));
  await w.clock.advance(100);
  assert.deepEqual(askedIn(w), ['ws://b:1']);
  declared.b = [];
  w.dialled.at(-1).events.closed(1006, 'gone');
  await w.clock.advance(5000);
  const { code, outcome } = await writing;
  assert.deepEqual([code, outcome, putsHeard(w).length], ['BAD_ARGUMENT', 'unknown', 1]);
});

known('a joining node is awaited, since it does not know its prefixes yet', async () => {
  for (const more of [{}, { node: 'a' }]) {
    const declared = { a: 'joining' };
    const w = needingStock(['ws://a:1'], declared, more);
    void w.client.put('stock:lamp', '3');
    await w.clock.advance(200);
    assert.deepEqual(askedIn(w), []);
    declared.a = ['stock:'];
    await w.clock.advance(1000);
    assert.equal(putsHeard(w).length, 1);
  }
});

known('an owner without a required prefix is not asked', async () => {
  const routing = { Transport: RingTransport, md5: () => new Uint8Array(16), gets: 'owner' };
  const w = needingStock(['ws://a:1'], { a: ['stock:'] }, routing);
  void w.client.get('before the ring is known');
  await w.clock.advance(0);
  const nodes = ['a', 'b'].map((id) => ({ id, address: `ws://${id}:1`, health: 'healthy' }));
  const ring = { ringVersion: 1, partitions: 1, n: 1, prefixes: [], nodes, owners: [[1]] };
  w.dialled[0].say(w.dialled[0].heard[0].id, { type: 'ring-is', ...ring });
  await w.clock.advance(20);
  void w.client.put('stock:lamp', '3');
  const b = w.dialled.find(({ address }) => address === 'ws://b:1');
  assert.deepEqual([b.state, b.heard, putsHeard(w).length], ['closed', [], 1]);
});

known('the option strong takes only a list of prefixes', () => {
  for (const strong of ['stock:', true, [''], [7], [['a', 'b']], Array(1)])
    assert.throws(() => connect('ws://127.0.0.1:1', { strong }), /strong.*a list of prefixes/);
});

known('one node can be demanded only of a client that keeps to its addresses', () => {
  assert.throws(() => connect('ws://127.0.0.1:1', { node: 'n1' }), /node needs addresses: 'given'/);
});

for (const [what, welcome, code] of [
  ['0.8.0, which names no release,', { release: undefined }, 'UNSUPPORTED_VERSION'],
  ['a release before the oldest', { release: '0.8.9' }, 'UNSUPPORTED_VERSION'],
  ['0.9.0', { release: '0.9.0' }, undefined],
  ['0.10.0', { release: '0.10.0' }, undefined],
]) {
  known(`a node of ${what} is ${code === undefined ? 'used' : 'refused'}`, async () => {
    const w = world(['ws://a:1']);
    const pass = greeting(w, { 'ws://a:1': welcome });
    let error;
    w.client.put('cart', 'milk').catch((thrown) => (error = thrown));
    await pass(500);
    assert.deepEqual([error?.code, putsHeard(w).length], [code, code ? 0 : 1]);
    if (code) assert.match(error.message, /a is older than 0\.9\.0\. Upgrade all nodes/);
  });
}

known.run();
