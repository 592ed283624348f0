/** Reads and updates while most owners of a key are down (RULES A13), by the real client. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { addWinsMap, counter, observedRemoveSet } from '../../src/client/datatypes/causal-types.ts';
import type { ClientOptions } from '../../src/client/api/client.ts';
import { Client } from '../../src/client/api/client.ts';
import {
  lastWriteWins,
  maximum,
  minimum,
  unionOfSets,
} from '../../src/client/datatypes/mergeable.ts';
import { CoterieError } from '../../src/core/base/errors.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { parsePrefixDefaults } from '../../src/node/requests/coordinator/prefix-defaults.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import { World } from '../../src/sim/world/world.ts';
import type { HandledReply } from '../../src/wire/client-messages.ts';
import { askOverWire } from '../client/over-wire.ts';
import { suite } from '../suite.ts';
import { until } from './cluster.ts';

const degraded = suite('degraded reads');

/** Five nodes, and clients of one that does not own `key`. */
const five = (key: string) => {
  const prefixDefaults = parsePrefixDefaults(['quorum:=r:2']);
  const world = new World({ seed: 1, nodes: 5, digest: nodeDigest, prefixDefaults });
  for (const host of world.hosts) world.start(host);
  world.clock.advance(3000);
  const ids = world.hosts[0]!.node!.ringView.ownersOf(keyOfText(key));
  const owners = ids.map((id) => world.hostOf(id));
  const via = world.hosts.find((host) => !owners.includes(host))!;
  const random = world.random('clients');
  const open = (options: ClientOptions = {}) =>
    new Client(
      {
        request: (build, ended, part) => {
          askOverWire(world, via, build(), (reply) =>
            reply.type === 'part' ? part?.(reply) : ended({ type: 'replied', reply }),
          );
          return { cancel: () => undefined };
        },
        problem: () => undefined,
        close: () => undefined,
      },
      { clock: new LifeClock(world.clock), random },
      { retriesMax: 0, ...options },
    );
  /** Lets the world go on until `task` has ended. */
  const run = async <T>(task: Promise<T>): Promise<T> => {
    const settled = { is: false };
    void task.catch(() => undefined).then(() => (settled.is = true));
    for (let ms = 0; !settled.is; ms += 10) {
      assert.ok(ms < 20_000, 'it ends');
      for (let i = 0; i < 30; i++) await Promise.resolve();
      world.clock.advance(10);
    }
    return task;
  };
  const refused = (task: Promise<unknown>, what: string) =>
    assert.rejects(
      run(task),
      (error) =>
        error instanceof CoterieError &&
        `${error.code} ${error.outcome}` === 'QUORUM_NOT_MET refused',
      what,
    );
  /** Kills the first `count` owners. */
  const kill = (count: number): void => {
    for (const host of owners.slice(0, count)) world.crash(host);
    world.clock.advance(500);
  };
  const restart = (): void => {
    for (const host of owners) if (host.node === undefined) world.start(host);
    world.clock.advance(6000);
  };
  return { world, owners, via, open, db: open(), run, refused, kill, restart };
};

const CART = { merge: addWinsMap<number>() };

degraded('one owner answers with what it and the fallbacks hold, and says so', async () => {
  const { db, run, kill } = five('k');
  await run(db.put('k', 'before', { w: 3 }));
  kill(1);
  assert.equal((await run(db.get('k'))).degraded, false);
  kill(2);
  const alone = await run(db.get('k'));
  assert.deepEqual([alone.texts(), alone.degraded], [['before'], true]);
  const { value: one } = await run(db.getMany(['k']).next());
  assert.deepEqual([one.values.texts(), one.values.degraded], [['before'], true]);
  await run(db.put('k', '1', { context: alone.context }));
  const { values, degraded: said } = await run(db.getJson('k'));
  assert.deepEqual([values, said], [[1], true]);
});

degraded('a write that only fallbacks have is in the answer', async () => {
  const { world, owners, via, db, run, kill } = five('k');
  kill(3);
  await run(db.put('k', 'on fallbacks'));
  world.start(owners[2]!);
  const isUp = () => via.node!.ringView.healthOf(owners[2]!.id) !== 'down';
  until(world, 'the owner is back', isUp, 5000, 1);
  assert.equal(owners[2]!.node!.recordOf(keyOfText('k')), undefined, 'no hint has come yet');
  const read = await run(db.get('k'));
  assert.deepEqual([read.texts(), read.degraded], [['on fallbacks'], true]);
});

degraded('a get that waits for silent owners degrades once they are known to be down', async () => {
  const { world, owners, db, run } = five('k');
  await run(db.put('k', 'before', { w: 3 }));
  for (const host of owners.slice(0, 2)) world.crash(host, 'power-loss');
  const fromMs = world.clock.nowMs;
  const read = await run(db.get('k'));
  assert.deepEqual([read.texts(), read.degraded], [['before'], true]);
  assert.ok(world.clock.nowMs - fromMs < 2500);
});

degraded('owners that are only slow are waited for', async () => {
  const { owners, db, run } = five('k');
  for (const host of owners.slice(0, 2)) host.clock.pause(900);
  assert.equal((await run(db.get('k'))).degraded, false);
});

degraded('without any owner a get fails, and the cart is still written', async () => {
  const { db, run, refused, kill, restart } = five('k');
  const first = await run(db.update('k', (cart) => cart.set('milk', 1), { ...CART, w: 3 }));
  assert.equal(first.degraded, undefined);
  kill(3);
  await refused(db.get('k'), 'a get');
  assert.equal((await run(db.update('k', (cart) => cart.set('eggs', 6), CART))).degraded, true);
  assert.equal((await run(db.update('k', (cart) => cart.delete('milk'), CART))).degraded, true);
  restart();
  const read = await run(db.get('k'));
  assert.deepEqual([read.as(CART.merge).toObject(), read.degraded], [{ eggs: 6, milk: 1 }, false]);
});

degraded('the other mergers lose nothing by an update without owners', async () => {
  const { world, owners, db, run, kill, restart } = five('k');
  const keys = Array.from({ length: 100 }, (_, i) => `k${i}`).filter(
    (key) => world.partitionOf(key) === world.partitionOf('k'),
  );
  const [count, set, union, most, least] = [
    counter(),
    observedRemoveSet(),
    unionOfSets<number>(),
    maximum(),
    minimum(),
  ];
  const updates = (n: number) =>
    Promise.all([
      db.update(keys[0]!, (face) => face.add(n), { merge: count }),
      db.update(keys[1]!, (face) => face.add(String(n)), { merge: set }),
      db.update(keys[2]!, (face) => face.add(n), { merge: union }),
      db.update(keys[3]!, () => n, { merge: most }),
      db.update(keys[4]!, () => -n, { merge: least }),
    ]);
  await run(updates(5));
  kill(owners.length);
  assert.ok((await run(updates(1))).every((applied) => applied.degraded === true));
  restart();
  const [a, b, c, d, e] = await run(Promise.all(keys.slice(0, 5).map((key) => db.get(key))));
  assert.deepEqual(
    [a!.as(count).value, [...b!.as(set)], c!.as(union), d!.as(most), e!.as(least)],
    [6, ['1', '5'], new Set([1, 5]), 5, -5],
  );
});

degraded('whatever could undo a logout or reset a value never degrades', async () => {
  const { db, open, refused, kill } = five('k');
  kill(2);
  const session = open({ session: true });
  const tasks = {
    'degraded: false': () => db.get('k', { degraded: false }),
    r: () => db.get('k', { r: 2, degraded: true }),
    strict: () => db.get('k', { strict: true }),
    session: () => session.get('k'),
    ifAbsent: () => db.put('k', 'v', { ifAbsent: true }),
    delete: () => db.delete('k'),
    'a plain update': () => db.update('k', () => 'v'),
    'a merge function': () => db.update('k', () => 'v', { merge: (all) => all[0]! }),
    lastWriteWins: () => db.update('k', () => 1, { merge: lastWriteWins<number>() }),
    'a derived mergeable': () => db.update('k', () => 1, { merge: { ...maximum() } }),
    'a cart in a session': () => session.update('k', () => undefined, CART),
  };
  for (const [what, task] of Object.entries(tasks)) await refused(task(), what);
  for (const name of ['ifAbsent', 'ifContext', 'lastWriteWins', 'strict']) {
    await refused(
      db.update('k', () => undefined, { ...CART, [name]: true }),
      name,
    );
  }
  await refused(
    db.update('k', () => undefined, { ...CART, degraded: false }),
    'a cart',
  );
});

degraded('nor does a key whose prefix sets r', async () => {
  const { db, refused, kill } = five('quorum:k');
  kill(2);
  await refused(db.get('quorum:k'), 'a get');
  await refused(
    db.update('quorum:k', () => undefined, CART),
    'an update',
  );
});

degraded('a node degrades no get that does not ask for it, or that names r or strict', () => {
  const { world, via, kill } = five('k');
  kill(2);
  const get = { type: 'get', key: keyOfText('k'), strict: false, timeoutMs: 1000 } as const;
  const asking = { ...get, degraded: 'no-owner' } as const;
  const replies: HandledReply[] = [];
  for (const request of [get, { ...asking, r: 2 }, { ...asking, strict: true }, asking]) {
    world.ask(via, request, (reply) => replies.push(reply));
    world.clock.advance(1100);
  }
  assert.deepEqual(
    replies.map(({ type }) => type),
    ['failed', 'failed', 'failed', 'value'],
  );
});

degraded.run();
