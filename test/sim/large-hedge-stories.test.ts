/** A large get is slow because of its size, so it is hedged although no node is slow (RULES D8). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { decodeServerReply } from '../../src/wire/reply-codec.ts';
import { encodeClientRequest } from '../../src/wire/request-encoder.ts';
import { suite } from '../suite.ts';
import { Testbed } from './latency/testbed.ts';

const stories = suite('hedged gets of large values');

const CLIENT = 'client1:1';
const MBIT_100 = { bytesPerMs: 12_500, delayMs: 0 };
const SIZES = { small: 200, medium: 20_000, large: 500_000 };

/** Runs `story` with a client of the first node, which has timed enough gets to hedge. */
const withClient = (nodes, story) => {
  const testbed = new Testbed(1, { nodes, slowdown: 1 });
  const { world } = testbed;
  const client = testbed.connect(world.hosts[0]);
  const timed = async (key) => {
    const fromMs = world.clock.nowMs;
    assert.equal((await client.get(key)).bytes().length, SIZES[key]);
    return world.clock.nowMs - fromMs;
  };
  const run = async () => {
    for (const [key, size] of Object.entries(SIZES))
      await client.put(key, new Uint8Array(size), { w: 3 });
    for (let i = 0; i < 200; i++) await client.get('small');
    await testbed.sleep(200);
    return story({ testbed, world, timed });
  };
  return testbed.run(run());
};

/** The bytes that reach the client for each byte of value, if 3 % of its gets are large. */
const costOf = (nodes, inFlight) =>
  withClient(nodes, async ({ testbed, world, timed }) => {
    world.network.narrow(CLIENT, MBIT_100);
    const bytes = { values: 0, received: 0 };
    world.network.observe = (_from, to, { length }) => {
      if (to === CLIENT) bytes.received += length;
    };
    const random = world.random('sizes');
    const reader = async () => {
      for (let i = 0; i < 1000 / inFlight; i++) {
        const key = random.fraction() < 0.03 ? 'large' : 'small';
        bytes.values += SIZES[key];
        await timed(key);
        await testbed.sleep(5 * inFlight);
      }
    };
    await Promise.all(Array.from({ length: inFlight }, reader));
    await testbed.sleep(1000);
    return bytes.received / bytes.values;
  });

stories('a client at 100 Mbit/s receives each value about once', async () => {
  for (const [nodes, inFlight] of [
    [3, 1],
    [5, 4],
  ]) {
    const cost = await costOf(nodes, inFlight);
    assert.ok(cost <= 1.1, `${nodes} nodes, ${inFlight} in flight: ${cost} bytes per byte`);
  }
});

stories('in a pause of 150 ms, gets take 20 ms for 20 kB, and 80 ms for 500 kB', async () => {
  for (const [key, msMax] of Object.entries({ medium: 20, large: 80 })) {
    await withClient(3, async ({ world, timed }) => {
      world.hosts[0].clock.pause(150);
      // The first get is hedged. It wins, so the next ones avoid the paused node.
      const times = [await timed(key), await timed('small'), await timed(key)];
      assert.ok(Math.max(...times) <= msMax && times[1] < 5, `${key}: ${times} ms`);
    });
  }
});

stories('a detour is not delayed, since it has no first request to wait for', () =>
  withClient(3, async ({ world, timed }) => {
    const usualMs = await timed('large');
    world.hosts[0].clock.pause(1000);
    // The first get is hedged, and the others take a detour.
    await timed('small');
    const times = [await timed('large'), await timed('large')];
    assert.ok(Math.max(...times) <= usualMs + 5, `${times} ms, and usually ${usualMs}`);
  }),
);

/** A raw connection to a node that holds one value of `bytes`. */
const withConnection = (bytes, config, story) => {
  const testbed = new Testbed(1, { nodes: 3, slowdown: 1, config });
  const { world } = testbed;
  const [host, silent] = world.hosts;
  const answers = new Map();
  const received = (frame) => {
    const { id, reply } = decodeServerReply(frame);
    answers.set(id, reply.code ?? reply.type);
  };
  const run = async () => {
    await testbed.connect(host).put('k', new Uint8Array(bytes), { w: 3 });
    const events = { opened: () => undefined, received, closed: () => undefined };
    const socket = world.network.linksOf('raw:1').dial(host.address, 'client', events);
    const send = (id, request) => socket.send(encodeClientRequest(id, request));
    await testbed.sleep(20);
    send(1, { type: 'hello', versionMin: 1, versionMax: 1, client: 'raw' });
    await testbed.sleep(200);
    const get = { type: 'get', key: keyOfText('k'), strict: true, timeoutMs: 5000 };
    const hedge = (id, more) => send(id, { ...get, hedge: silent.id, ...more });
    const heldBytes = () => host.node.budget.heldBytes;
    await story({ sleep: (ms) => testbed.sleep(ms), socket, send, hedge, answers, heldBytes });
  };
  return testbed.run(run());
};

stories('a delayed answer counts as memory until it is sent, cancelled or lost', async () => {
  for (const [end, answer] of [
    [({ sleep }) => sleep(60), 'value'],
    [({ send }) => send(2, { type: 'cancel' }), 'CANCELLED'],
    [({ socket }) => socket.close(1000, ''), undefined],
  ]) {
    await withConnection(250_000, {}, async (parts) => {
      const { sleep, hedge, answers, heldBytes } = parts;
      hedge(2);
      await sleep(20);
      assert.ok(!answers.has(2) && heldBytes() >= 250_000, `${heldBytes()} bytes`);
      await end(parts);
      await sleep(10);
      assert.equal(heldBytes(), 0);
      await sleep(500);
      assert.deepEqual([answers.get(2), heldBytes()], [answer, 0]);
    });
  }
});

stories('cancelled hedges leave no memory counted', () =>
  withConnection(250_000, {}, async ({ sleep, send, hedge, heldBytes }) => {
    for (let id = 2; id < 22; id++) {
      hedge(id);
      await sleep(15);
      send(id, { type: 'cancel' });
    }
    await sleep(100);
    assert.equal(heldBytes(), 0);
  }),
);

stories('an answer is delayed by at most 250 ms, and half of its time', async () => {
  const valueBytesMax = 3_000_000;
  const links = { ...DEFAULT_CONFIG.links, clientFrameBytesMax: 2 * valueBytesMax };
  await withConnection(
    valueBytesMax,
    { valueBytesMax, links },
    async ({ sleep, hedge, answers }) => {
      hedge(2, { timeoutMs: 200 });
      await sleep(150);
      assert.equal(answers.get(2), 'value');
      hedge(3);
      await sleep(240);
      assert.equal(answers.get(3), undefined);
      await sleep(60);
      assert.equal(answers.get(3), 'value');
    },
  );
});

stories('delayed answers leave memory for the other requests of their connection', async () => {
  await withConnection(1_000_000, {}, async ({ sleep, hedge, answers }) => {
    const ids = Array.from({ length: 24 }, (_, at) => 2 + at);
    for (const id of ids) {
      hedge(id);
      await sleep(4);
    }
    await sleep(500);
    assert.deepEqual(new Set(ids.map((id) => answers.get(id))), new Set(['value']));
  });
});

stories.run();
