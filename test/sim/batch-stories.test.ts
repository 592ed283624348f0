/** Requests for a hot key share coordinators, and each keeps its own outcome (A16). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { Recorder } from '../../src/inspector/recorder/recorder.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import type { Config } from '../../src/node/runtime/config/config.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import { World } from '../../src/sim/world/world.ts';
import type { HandledReply, HandledRequest } from '../../src/wire/client-messages.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import type { PeerMessage, PutCommand } from '../../src/wire/peer-messages.ts';
import { suite } from '../suite.ts';
import { cluster, codeOf } from './cluster.ts';

const stories = suite('requests for a hot key go in batches');

const key = keyOfText('k');
const GET = { type: 'get', key, r: 2, strict: false, timeoutMs: 3000 } as const;
/** So many requests go alone before a key is hot. */
const ALONE = 4;

const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));

const hotCluster = (config: Partial<Config> = {}) => {
  const made = cluster(3, 1, config);
  const { world, putOf } = made;
  const sent: (PeerMessage & { to: string })[] = [];
  world.observe((event) => {
    if (event.type !== 'frame' || event.from !== 'n1') return;
    for (const message of decodePeerFrame(event.frame)) sent.push({ ...message, to: event.to });
  });
  /** Asks n1 for all of them at once. The list fills as time goes by. */
  const burst = (requests: readonly HandledRequest[], waitMs = 500) => {
    const answers: (HandledReply & { afterMs: number })[] = [];
    const fromMs = world.clock.nowMs;
    requests.forEach((request, at) =>
      world.ask(world.hosts[0]!, request, (reply) => {
        answers[at] = { ...reply, afterMs: world.clock.nowMs - fromMs };
      }),
    );
    world.clock.advance(waitMs);
    return answers;
  };
  const puts = (count: number, change: (at: number) => Partial<PutCommand> = () => ({})) =>
    times(count, (at) => putOf(0, `v${at}`, change(at)));
  /** How many coordinators have sent messages of that type. */
  const senders = (type: 'read' | 'write'): number =>
    new Set(sent.flatMap((it) => (it.type === type && it.request !== 0 ? it.request : []))).size;
  const nameOf = (node: string): string => world.hosts.find(({ id }) => id === node)!.name;
  const clog = (from: string, to: string): void => world.network.clog(nameOf(from), nameOf(to));
  return { ...made, clog, sent, burst, puts, senders };
};

stories('last-write-wins puts share one read, and a replication for each M at most', () => {
  const { world, burst, puts, senders, get } = hotCluster();
  const nowMs = world.hosts[0]!.clock.wallMs();
  const answers = burst(puts(100, (at) => ({ mode: 'last-write-wins', writtenAt: nowMs + at })));
  assert.deepEqual(
    answers.map(codeOf),
    times(100, () => 'applied'),
  );
  assert.deepEqual([senders('read'), senders('write')], [ALONE + 1, ALONE + 4]);
  assert.deepEqual(get(1).texts, ['v99']);
  for (const { node } of world.hosts) {
    assert.deepEqual(
      node!.recordOf(key)!.vector.map(({ n }) => n),
      [100],
      'a dot for each',
    );
    assert.equal(node!.coordinators, 0);
  }
});

stories('each put has its own refusal, or a context that replaces only its own value', () => {
  const replica = { ...DEFAULT_CONFIG.replica, siblingsMax: 8 };
  const { burst, puts, put, get, senders } = hotCluster({ replica });
  const answers = burst(puts(10, (at) => (at === 5 ? { contexts: [new Uint8Array(30)] } : {})));
  const codes = 'applied BAD_CONTEXT applied applied applied TOO_MANY_SIBLINGS';
  assert.equal(answers.slice(ALONE).map(codeOf).join(' '), codes);
  assert.equal(senders('write'), ALONE + 1);
  const seventh = answers[7]!;
  assert.ok(seventh.type === 'applied');
  put(1, 'w', { contexts: [seventh.context] });
  assert.equal(get(2).texts.join(' '), 'v0 v1 v2 v3 v4 v6 v8 w');
});

stories('only puts with equal options share, and never conditional puts or retries', () => {
  const cases: [Partial<PutCommand>, number][] = [
    [{ mode: 'last-write-wins' }, 2],
    [{}, 1],
    [{ timeoutMs: 2900 }, 1],
    [{ timeoutMs: 1000 }, 2],
    [{ w: 3 }, 2],
    [{ dw: 0 }, 2],
    [{ strict: true }, 2],
    [{ value: 'tombstone' }, 2],
    [{ attempt: 2 }, 4],
  ];
  const replica = { ...DEFAULT_CONFIG.replica, siblingsMax: 200 };
  const { burst, puts, senders, sent } = hotCluster({ replica });
  const mixed = (change: Partial<PutCommand>) => {
    sent.length = 0;
    return burst(puts(ALONE + 6, (at) => ({ dw: 2, ...(at >= ALONE + 3 && change) })));
  };
  for (const [change, expected] of cases) {
    assert.ok(mixed(change).every(({ type }) => type === 'applied'));
    assert.equal(senders('write') - ALONE, expected, JSON.stringify(change));
  }
  const conditional = mixed({ onlyIf: 'absent' }).slice(-3);
  assert.deepEqual(new Set(conditional.map(codeOf)), new Set(['CONDITION_NOT_MET']));
  // They share only the read that shows that their condition fails already.
  assert.deepEqual([senders('read'), senders('write')], [1, ALONE + 1]);
});

stories('a batch that is stuck ends by its deadline, and holds up no other', () => {
  const { clog, burst, puts } = hotCluster();
  clog('n1', 'n3');
  const timeouts = [3000, 3000, 3000, 3000, 1000, 980, 2000, 2000];
  const stuck = burst(
    puts(8, (at) => ({ w: 3, timeoutMs: timeouts[at]! })),
    10,
  );
  for (const { type, afterMs } of burst(
    puts(8, () => ({ dw: 0 })),
    3100,
  )) {
    assert.ok(type === 'applied' && afterMs < 10);
  }
  stuck.forEach((answer, at) => {
    assert.ok(answer.type === 'failed' && answer.details['outcome'] === 'unknown');
    assert.deepEqual(answer.details['missing'], ['n3']);
    assert.ok(answer.afterMs > 0.9 * timeouts[at]! && answer.afterMs < timeouts[at]! + 5);
  });
});

stories('gets share a read, but never one that was sent before they arrived', () => {
  const { world, clog, burst, put, senders } = hotCluster();
  put(0, 'old');
  // The answers to these reads are held up, and n1 does not hear of the next put.
  for (const other of ['n2', 'n3']) clog(other, 'n1');
  const early = burst(
    times(20, () => GET),
    20,
  );
  assert.equal(senders('read'), ALONE + 1);
  assert.equal(codeOf(put(1, 'new', { dw: 0 }, 20)), 'applied');
  const late = burst(
    times(20, () => GET),
    20,
  );
  world.network.heal();
  world.clock.advance(100);
  const counts = (answers: readonly HandledReply[]) =>
    answers.map((answer) => answer.type === 'value' && answer.values.length);
  assert.deepEqual([counts(early), counts(late)], [times(20, () => 1), times(20, () => 2)]);
  assert.equal(senders('read'), ALONE + 2);
});

stories('a batch is sent again where a lone put would only ask for a sync', () => {
  const { clog, burst, puts, sent } = hotCluster({ flushIntervalMs: 60_000 });
  // The first disks are asked at once; the third must stand in for the one that stays silent.
  burst(
    puts(ALONE + 3, () => ({ dw: 2 })),
    50,
  );
  const asked = sent.findLast((it) => it.type === 'write' && it.durable)!.to;
  clog('n1', asked);
  sent.length = 0;
  const answers = burst(
    puts(ALONE + 3, () => ({ dw: 2 })),
    900,
  );
  assert.ok(answers.every((it) => it.type === 'applied' && it.durable.length === 2));
  const batch = sent.findLast((it) => it.type === 'write' && !it.durable);
  assert.ok(batch?.type === 'write');
  const later = sent.filter((it) => 'request' in it && it.request === batch.request);
  const told = later.flatMap((it) => (it.to === batch.to ? it.type === 'write' && it.durable : []));
  assert.deepEqual(told, [false, true]);
  assert.equal(sent.filter(({ type }) => type === 'sync').length, ALONE);
});

stories('a node that stops answers its batches first', () => {
  const { world, burst, puts } = hotCluster();
  let isStopped = false;
  let asked = 0;
  world.observe(({ type }) => {
    if (type === 'asked' && ++asked === 12) {
      world.clock.schedule(() => world.stop(world.hosts[0]!, () => (isStopped = true)), 0);
    }
  });
  const answers = burst(
    puts(12, () => ({ mode: 'last-write-wins' })),
    2000,
  );
  assert.deepEqual([answers.map(codeOf), isStopped], [times(12, () => 'applied'), true]);
});

stories('a batch that finds no room for its coordinator is refused, and not written', () => {
  const { burst, puts, get } = hotCluster({ coordinatorsMax: ALONE + 3 });
  const answers = burst(puts(ALONE + 3));
  assert.deepEqual(
    answers.slice(ALONE).map(codeOf),
    times(3, () => 'OVERLOADED'),
  );
  assert.equal(get(1).texts.length, ALONE);
});

stories('a traced put of a batch has its own story, and names that of the batch', () => {
  const { puts } = hotCluster();
  const recorders: Recorder[] = [];
  const world: World = new World({
    seed: 1,
    nodes: 3,
    digest: nodeDigest,
    watch: (self) => {
      recorders.push(new Recorder({ self, clock: new LifeClock(world.clock) }));
      return recorders.at(-1)!;
    },
  });
  for (const host of world.hosts) world.start(host);
  world.clock.advance(3000);
  const [recorder, replica] = recorders as [Recorder, Recorder];
  recorder.subscribe({ record: () => undefined, story: () => undefined });
  const traceparent = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`;
  puts(ALONE + 3).forEach((put, at) => {
    const request = at === ALONE + 1 ? { ...put, traceparent } : put;
    world.ask(world.hosts[0]!, request, () => undefined);
  });
  world.clock.advance(2000);

  const [own, ...others] = recorder.stories();
  assert.deepEqual([own.command, own.outcome, own.key, others], ['put', 'applied', 'k', []]);
  assert.ok(own.cause.endsWith(traceparent));
  const replayed = recorder.replay(own.cause);
  const { story, requests } = replayed.find(({ what }) => what === 'batch.started').facts;
  const births = replayed.filter(({ type }) => type === 'born');
  assert.deepEqual([births.map(({ what }) => what), requests], [['batched-put', 'put'], 3]);
  assert.equal(births[1].facts.batchOf, 3);
  assert.ok(replica.backlog().some((it) => it.cause === story && it.what === 'write'));
  assert.equal(recorder.gauges().hotKeys[0]?.count, ALONE + 3);
});

stories.run();
