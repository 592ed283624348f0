/** Background work yields to clients and never stops (paper § 6.5). */
import * as assert from 'node:assert/strict';
import { hexOf, keyOfText, nodeId, putId } from '../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import type { Host, World } from '../../src/sim/world/world.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import { cluster, withoutStreams } from './cluster.ts';

const stories = suite('background yields to foreground');

const HINTS = 800;

/** Without their floor rates, hints, repairs and moves yield as all other work does. */
const streams = { ...DEFAULT_CONFIG.streams, bytesPerSecondMin: 0, moveBytesPerSecondMin: 0 };

/** Three nodes of which n1 keeps HINTS hints for n3, which has just come back. */
const withHints = (thresholdMs = 50, config = { streams }) => {
  const admission = { ...DEFAULT_CONFIG.admission, thresholdMs };
  const c = cluster(3, 1, { hintBatchMax: 8, lingerMs: 100, admission, ...config });
  const { world } = c;
  const [first, , third] = world.hosts;
  world.crash(third!);
  world.clock.advance(100);
  for (let i = 0; i < HINTS; i++) {
    ask(world, i);
    if (i % 100 === 0) world.clock.advance(100);
  }
  world.clock.advance(1000);
  assert.equal(kept(world), HINTS);
  // Nobody has asked for a while when the owner comes back.
  world.clock.advance(15_000);
  assert.equal(first!.node!.status().admission.pressure, 'alone');
  return c;
};

let asked = 0;
const ask = (world: World, i: number): void => {
  const id = new Uint8Array(8);
  new DataView(id.buffer).setUint32(4, ++asked);
  world.ask(
    world.hosts[0]!,
    {
      type: 'put',
      key: keyOfText(`k${i}`),
      value: new Uint8Array(10),
      contexts: [],
      putId: putId(hexOf(id)),
      writtenAt: world.hosts[0]!.clock.wallMs(),
      attempt: 1,
      mode: 'causal',
      strict: false,
      timeoutMs: 3000,
    },
    () => undefined,
  );
};

const kept = (world: World): number => world.hosts[0]!.node!.status().nodes[0]!.hints;

const slices = (world: World) => world.hosts[0]!.node!.status().admission;

/** Hints that n1 delivers in two seconds in which clients put every 200 ms, or nobody asks. */
const deliveredInTwo = (world: World, clients: 'put' | 'are away'): number => {
  const before = kept(world);
  for (let i = 0; i < 10; i++) {
    // Keys that n3 has, so that no new hints are kept.
    if (clients === 'put') ask(world, i % 20);
    world.clock.advance(200);
  }
  return before - kept(world);
};

const until = (world: World, met: () => boolean): void => {
  for (let ms = 0; !met(); ms += 100) {
    assert.ok(ms < 30_000, 'in time');
    world.clock.advance(100);
  }
};

stories('alone, handoff uses the machine; under pressure it sinks to the floor and goes on', () => {
  const alone = withHints(5).world;
  alone.network.faults.delayMs = [5, 6];
  alone.start(alone.hosts[2]!);
  until(alone, () => kept(alone) < HINTS);
  const fast = deliveredInTwo(alone, 'are away');
  assert.equal(slices(alone).pressure, 'alone');

  const { world } = withHints(5);
  // Every quorum takes 10 ms and more: far above the threshold.
  world.network.faults.delayMs = [5, 6];
  for (let i = 0; i < 40; i++) {
    ask(world, i % 20);
    world.clock.advance(200);
  }
  assert.equal(slices(world).pressure, 'pressed');
  assert.equal(slices(world).slices, 4);
  world.start(world.hosts[2]!);
  for (let i = 0; kept(world) === HINTS; i++) {
    ask(world, i % 20);
    world.clock.advance(200);
  }
  // The first batches still go at the pace of before.
  deliveredInTwo(world, 'put');
  const slow = deliveredInTwo(world, 'put');
  const { pressure, writeP99Ms, thresholdMs, tasks } = slices(world);
  assert.equal(pressure, 'pressed');
  assert.ok(writeP99Ms! > thresholdMs, `${writeP99Ms}`);
  const handoff = tasks.find(({ task }) => task === 'handoff')!;
  assert.ok(handoff.active && handoff.restedMs > handoff.workedMs * 5, JSON.stringify(handoff));
  assert.ok(slow >= 12, `it goes on: ${slow}`);
  // If no other task shares the floor: 4 % of two seconds, 3 ms for each batch of 8, some 216.
  assert.ok(fast > 3 * slow, `${fast} alone, ${slow} under pressure`);

  // The clients leave: within seconds all slices are back, long before the minute has passed.
  world.clock.advance(12_000);
  assert.equal(slices(world).pressure, 'alone');
  assert.equal(slices(world).slices, 100);
  for (let s = 0; kept(world) > 0; s++) {
    assert.ok(s < 60, 'drained in time');
    world.clock.advance(1000);
  }
});

stories('hints keep their floor rate, also among clients that are slow', () => {
  const bytesPerSecondMin = 200 * 1024;
  const { world } = withHints(5, { streams: { ...streams, bytesPerSecondMin } });
  world.network.faults.delayMs = [5, 6];
  for (let i = 0; i < 3; i++) deliveredInTwo(world, 'put');
  world.start(world.hosts[2]!);
  while (kept(world) === HINTS) {
    ask(world, 0);
    world.clock.advance(200);
  }
  const delivered = deliveredInTwo(world, 'put');
  assert.deepEqual([slices(world).pressure, slices(world).slices], ['pressed', 4]);
  assert.ok(delivered > 360 && delivered < 440, `${delivered} small records in two seconds`);
});

stories('repair of a stale replica rests between its batches while clients wait', () =>
  withoutStreams(() => {
    const steps = (clients: boolean) => {
      const c = cluster(3, 1, { exchangeIntervalMs: 500, streams });
      const { world } = c;
      const stale = world.hosts[2]!;
      const backup = stale.disk.snapshot();
      for (let i = 0; i < 60; i++) ask(world, i);
      world.clock.advance(2000);
      world.crash(stale);
      backup();
      // Those were clients, too: nobody has asked for a while when it comes back.
      world.clock.advance(15_000);
      world.network.faults.delayMs = [30, 35];
      world.start(stale);
      for (let i = 0; i < 200; i++) {
        if (clients) ask(world, i % 3);
        world.clock.advance(200);
      }
      const report = world.hosts.map(({ node }) => node!.status().admission);
      const of = report.flatMap(({ tasks }) => tasks.filter(({ task }) => task === 'anti-entropy'));
      return {
        steps: of.reduce((sum, each) => sum + each.steps, 0),
        rested: of.reduce((sum, each) => sum + each.restedMs, 0),
      };
    };
    const quiet = steps(false);
    const busy = steps(true);
    assert.ok(quiet.steps > 0 && busy.steps > 0, JSON.stringify({ quiet, busy }));
    assert.ok(
      busy.rested / busy.steps > 10 * (quiet.rested / quiet.steps + 1),
      JSON.stringify({ quiet, busy }),
    );
  }),
);

stories(
  'the first client finds background work at its floor, and lets it grow while all is well',
  () => {
    const { world } = withHints();
    world.network.faults.delayMs = [5, 6];
    const seen: number[] = [];
    for (let i = 0; i < 200 && (i < 10 || kept(world) > 0); i++) {
      ask(world, i % 20);
      world.clock.advance(200);
      if (i === 10) world.start(world.hosts[2]!);
      if (i >= 10) seen.push(slices(world).slices);
    }
    assert.equal(slices(world).pressure, 'easy');
    assert.deepEqual([seen[0], kept(world)], [4, 0]);
    assert.ok(Math.max(...seen) >= 14, seen.join());
    // Nothing is left to do: what nobody uses is given back, and the next burst begins anew.
    for (let i = 0; i < 150; i++) {
      ask(world, i % 20);
      world.clock.advance(200);
    }
    assert.deepEqual([slices(world).pressure, slices(world).slices], ['easy', 4]);
  },
);

stories('a node that fills itself rests, and so does whoever gives', () =>
  withoutStreams(() => {
    const c = cluster(3, 1, { exchangeIntervalMs: 500, streams });
    const { world } = c;
    const [giver, other, wiped] = world.hosts as [Host, Host, Host];
    for (let i = 0; i < 300; i++) ask(world, i);
    world.clock.advance(2000);
    const refillMs = (clients: 'put' | 'are away'): number => {
      world.crash(wiped);
      wiped.disk.wipe();
      world.clock.advance(15_000);
      world.start(wiped);
      let ms = 0;
      for (; ms === 0 || wiped.node!.status().incomplete > 0; ms += 100) {
        assert.ok(ms < 60_000, 'it comes to an end');
        if (clients === 'put') ask(world, ms / 100);
        world.clock.advance(100);
      }
      return ms;
    };
    const restedBy = ({ node }: Host): number =>
      node!.status().admission.tasks.find(({ task }) => task === 'anti-entropy')!.restedMs;
    const alone = refillMs('are away');
    assert.equal(restedBy(giver) + restedBy(other) + restedBy(wiped), 0);
    const busy = refillMs('put');
    const givers = restedBy(giver) + restedBy(other);
    assert.ok(givers > 300, `the givers rested for ${givers} ms`);
    // It rests while they do, and need not do so again.
    assert.ok(restedBy(wiped) > 100, `the other for ${restedBy(wiped)} ms`);
    assert.ok(busy > 1.2 * alone, `${alone} ms alone, ${busy} ms while clients asked`);
  }),
);

stories('a move waits for disks and wires, and does not rest for having waited', () => {
  const c = cluster(4, 1, {}, 3);
  const { world } = c;
  for (let i = 0; i < 200; i++) {
    ask(world, i);
    if (i % 100 === 0) world.clock.advance(100);
  }
  world.clock.advance(1000);
  // Far above the threshold, whatever is moved: nothing is easier for clients if it rests longer.
  for (const host of world.hosts) host.disk.faults.commitMs = [80, 120];
  world.network.faults.delayMs = [20, 30];
  const node = nodeId('n4');
  const change = { type: 'join', node, zone: 'default', weight: 1 } as const;
  assert.equal(world.hosts[0]!.node!.changeMembership(change), undefined);
  const status = () => world.hosts.map((host) => host.node!.status());
  const isOver = (): boolean =>
    status().every(({ transfers }) => transfers.moving + transfers.departing === 0);
  world.clock.advance(1000);
  let seconds = 1;
  for (; !isOver(); seconds++) {
    assert.ok(seconds < 60, 'it comes to an end');
    for (let i = 0; i < 5; i++) {
      ask(world, seconds);
      world.clock.advance(200);
    }
  }
  const [first] = status();
  assert.deepEqual([first!.admission.pressure, first!.admission.slices], ['pressed', 4]);
  assert.ok(seconds <= 8, `${seconds} s`);
});

stories('owners rest, too, when a node that leaves gives them what it holds', () =>
  withoutStreams(() => {
    const { world } = cluster(4, 1);
    for (let i = 0; i < 200; i++) {
      ask(world, i);
      if (i % 100 === 0) world.clock.advance(100);
    }
    world.network.faults.delayMs = [30, 40];
    const leaver = world.hosts[3]!;
    assert.equal(leaver.node!.changeMembership({ type: 'leave', node: leaver.id }), undefined);
    for (let seconds = 0; leaver.node!.state !== 'left'; seconds++) {
      assert.ok(seconds < 60, 'it comes to an end');
      for (let i = 0; i < 5; i++) {
        ask(world, seconds);
        world.clock.advance(200);
      }
    }
    for (const { id, node } of world.hosts.slice(0, 3)) {
      const { tasks } = node!.status().admission;
      const { steps, restedMs } = tasks.find(({ task }) => task === 'transfer')!;
      assert.ok(steps > 0 && restedMs > 0, `${id}: ${steps} steps, ${restedMs} ms`);
    }
  }),
);

/** A cluster of three and a spare node, in which the clients of n1 wait far above the threshold. */
const withSlowClients = (config = { streams }) => {
  const admission = { ...DEFAULT_CONFIG.admission, thresholdMs: 5 };
  const c = cluster(4, 1, { admission, ...config }, 3);
  const { world } = c;
  world.network.faults.delayMs = [5, 6];
  const heard = [];
  world.observe((event) => event.type === 'frame' && heard.push(...decodePeerFrame(event.frame)));
  const serve = (ms) => {
    for (let left = ms; left > 0; left -= 200) c.get(0, 2, 'k', 200);
  };
  const fill = (count, bytes) => {
    const keys = Array.from({ length: 5000 }, (_, i) => `k${i}`);
    for (const key of keys.filter((each) => world.partitionOf(each) === 0).slice(0, count)) {
      c.put(0, 'x'.repeat(bytes), { key: keyOfText(key) }, 100);
    }
  };
  return { ...c, serve, fill, sent: (type) => heard.filter((each) => each.type === type) };
};

stories('a join begins with a rest and small pages, and nodes without clients yield too', () => {
  const { world, serve, sent } = withSlowClients();
  for (let i = 0; i < 100; i++) ask(world, i);
  serve(6000);
  world.hosts[0].node.changeMembership({ type: 'join', node: 'n4', zone: 'default', weight: 1 });
  serve(800);
  assert.ok(sent('compare').length > 0);
  assert.deepEqual(sent('page.ask'), []);
  serve(3000);
  assert.deepEqual(new Set(sent('page.ask').map(({ bytesMax }) => bytesMax)), new Set([65_536]));
  for (const { id, node } of world.hosts) {
    const { pressure, slices: shared } = node.status().admission;
    assert.deepEqual([id, pressure, shared], [id, 'pressed', 4]);
  }
});

stories('a join keeps its floor rate among slow clients, and follows it when it is lowered', () => {
  const floor = { ...streams, pageBytes: 40_000, moveBytesPerSecondMin: 1_000_000 };
  const { world, serve, put } = withSlowClients({ streams: floor });
  for (let i = 0; i < 800; i++) put(0, 'x'.repeat(20_000), { key: keyOfText(`k${i}`) }, 60);
  const newcomer = world.hosts[3];
  const rate = () => {
    const { bytes } = newcomer.node.status().streams;
    serve(2000);
    return (newcomer.node.status().streams.bytes - bytes) / 2;
  };
  serve(2000);
  world.hosts[0].node.changeMembership({ type: 'join', node: 'n4', zone: 'default', weight: 1 });
  serve(1000);
  const first = rate();
  const args = { name: 'streams.moveBytesPerSecondMin', value: 0 };
  world.ask(newcomer, { type: 'admin', command: 'config.set', args, timeoutMs: 99 }, () => {});
  serve(1000);
  const second = rate();
  assert.ok(first > 900_000 && second > 0 && second < 700_000, `${first}, and then ${second}`);
});

const FLOOR = 40_000;

/** Fills three nodes. Each read of n1's clients takes 11 ms, and n4 has no clients. */
const withFloors = () => {
  const floors = { pageBytes: 4000, bytesPerSecondMin: FLOOR, moveBytesPerSecondMin: FLOOR };
  const admission = { ...DEFAULT_CONFIG.admission, thresholdMs: 5, slicesMin: 1 };
  const c = withSlowClients({ streams: { ...streams, ...floors }, admission, patienceMs: 40 });
  const { world, serve } = c;
  for (let i = 0; i < 400; i++) c.put(0, 'x'.repeat(2000), { key: keyOfText(`k${i}`) }, 60);
  const setTimeoutMs = (value) => {
    const args = { name: 'requestTimeoutMs', value };
    const reply = c.ask(0, { type: 'admin', command: 'config.set', args, timeoutMs: 99 }, 10);
    assert.notEqual(reply.type, 'failed', reply.message);
  };
  /** Whether `host` receives at the floor rate, once it has had time to hear of the clients. */
  const paceOf = (host, clients = serve) => {
    clients(3000);
    const before = host.node.status().streams.bytes;
    clients(1000);
    const share = (host.node.status().streams.bytes - before) / FLOOR;
    return share > 0.9 ? 'floor' : share > 0 && share < 0.6 ? 'yields' : share;
  };
  const join = () => {
    serve(2000);
    world.hosts[0].node.changeMembership({ type: 'join', node: 'n4', zone: 'default', weight: 1 });
    return world.hosts[3];
  };
  return { ...c, setTimeoutMs, paceOf, join };
};

stories('the floor of a join gives way while requests wait a fifth of their timeout', () => {
  const { serve, setTimeoutMs, paceOf, join } = withFloors();
  const newcomer = join();
  setTimeoutMs(45);
  assert.equal(paceOf(newcomer), 'yields');
  setTimeoutMs(70);
  serve(3000);
  assert.equal(paceOf(newcomer), 'floor');
});

stories('the floor of a join gives way while requests fail, unless by their own fault', () => {
  const { ask: request, serve, paceOf, join } = withFloors();
  const newcomer = join();
  const failing = (code, terms) => (ms) => {
    for (let left = ms; left > 0; left -= 250) {
      const get = { type: 'get', key: keyOfText('k'), strict: false, ...terms };
      assert.equal(request(0, get, 50).code, code);
      serve(200);
    }
  };
  assert.equal(paceOf(newcomer, failing('BAD_QUORUM', { r: 9, timeoutMs: 3000 })), 'floor');
  assert.equal(paceOf(newcomer, failing('QUORUM_NOT_MET', { r: 2, timeoutMs: 5 })), 'yields');
});

stories('the floor of a leave gives way at a node whose own clients wait', () => {
  const { world, serve, setTimeoutMs, paceOf, join } = withFloors();
  const leaver = join();
  world.clock.advance(40_000);
  setTimeoutMs(45);
  serve(2000);
  leaver.node.changeMembership({ type: 'leave', node: leaver.id });
  assert.equal(paceOf(world.hosts[0]), 'yields');
});

stories('missing copies keep their floor however long requests wait', () => {
  const { world, serve, setTimeoutMs, paceOf } = withFloors();
  const wiped = world.hosts[2];
  setTimeoutMs(45);
  world.crash(wiped);
  wiped.disk.wipe();
  serve(2000);
  world.start(wiped);
  serve(2000);
  assert.equal(paceOf(wiped), 'floor');
});

stories('a backup gets small pages with rests among clients, and whole ones without', () => {
  const { world, serve, fill } = withSlowClients();
  fill(20, 10_000);
  const pages = [];
  const read = { type: 'admin', command: 'backup.page', args: { partition: 0 }, timeoutMs: 3000 };
  const readPage = () => {
    world.ask(world.hosts[1], read, ({ result }) =>
      pages.push([result.records, result.restMs > 20]),
    );
    world.clock.advance(20);
  };
  readPage();
  readPage();
  assert.deepEqual(pages.at(-1), [7, true]);
  serve(1000);
  world.clock.advance(15_000);
  readPage();
  assert.deepEqual(pages.at(-1), [20, false]);
});

stories('a backup keeps the floor of joins, unless requests wait a fifth of their timeout', () => {
  const { world, serve, setTimeoutMs } = withFloors();
  // The three nodes share the floor.
  const args = { name: 'streams.moveBytesPerSecondMin', value: 3 * FLOOR };
  world.ask(
    world.hosts[1],
    { type: 'admin', command: 'config.set', args, timeoutMs: 99 },
    () => {},
  );
  const read = { type: 'admin', command: 'backup.page', args: { partition: 0 }, timeoutMs: 3000 };
  /** The share of the floor at which two readers get pages, if they rest as they are told. */
  const paceOf = () => {
    let [bytes, isReading] = [0, true];
    const readPage = () =>
      world.ask(world.hosts[1], read, ({ result }) => {
        // A row weighs about 300 bytes more than its entry.
        bytes += result.entries.length + 300 * result.records;
        if (isReading) world.hosts[1].clock.setTimeout(readPage, result.restMs + 1);
      });
    serve(3000);
    readPage();
    readPage();
    serve(2000);
    isReading = false;
    return bytes / (2 * FLOOR);
  };
  const atFloor = paceOf();
  assert.ok(atFloor > 0.9 && atFloor < 1.2, `${atFloor}`);
  setTimeoutMs(45);
  const yielding = paceOf();
  assert.ok(yielding > 0 && yielding < 0.7, `${yielding}`);
});

stories('hints are delivered in small batches among clients', () => {
  const { world, serve, fill, sent } = withSlowClients();
  world.crash(world.hosts[2]);
  serve(1000);
  fill(80, 1);
  world.start(world.hosts[2]);
  serve(6000);
  assert.equal(kept(world), 0);
  assert.equal(Math.max(...sent('deliver').map(({ entries }) => entries.length)), 32);
});

stories.run();
