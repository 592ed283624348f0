/** What a node does with the requests of a Data view, whatever the page sends. */
import * as assert from 'node:assert/strict';
import { once } from 'node:events';
import { WebSocket } from 'ws';
import { systemClock } from '../../src/adapters/system-clock.ts';
import { addWinsMap } from '../../src/client/index.ts';
import { DataSession } from '../../src/inspector/data-session.ts';
import { followKey } from '../../src/inspector/queries/open-key.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { eventually } from '../eventually.ts';
import { Turns } from '../../src/node/runtime/turns/turns.ts';
import { startNode } from '../nodes.ts';
import { suite } from '../suite.ts';

const sessions = suite('the session of a Data view');

const SEARCH = { type: 'search', prefix: '', turn: 0 };

let node, db;
let opened = [];

sessions.before(async () => {
  node = await startNode({ admin: '127.0.0.1:0', strong: ['lock:'] });
  db = node.client();
});

sessions.after.each(() => {
  for (const session of opened) session.close();
  opened = [];
});

sessions.after(() => node.stop());

const open = (parts = {}) => {
  const usual = { name: 'page', clock: systemClock, values: 'shown', writes: 'allowed' };
  const session = new DataSession({
    ...usual,
    turns: new Turns(systemClock, { turnStepsMax: 20_000 }),
    client: node.client(),
    ...parts,
  });
  opened.push(session);
  const follow = (query, seen) => session.answer({ type: 'follow', query, seen });
  const search = async (query, seen) => {
    const { version, result } = await follow({ ...SEARCH, ...query }, seen);
    return result !== undefined && result.state !== 'scanning' ? result : search(query, version);
  };
  return { session, follow, search };
};
const watches = (count) =>
  eventually(`${count} watches`, () => node.status().watches.open === count);
const rowsOf = (group) => ({ type: 'rows', group, prefix: '', reverse: false });

sessions('with hidden values a key and its row are only sizes', async () => {
  await db.put(['g', 's'], 'secret');
  const { follow } = open({ values: 'hidden' });
  const key = await follow({ type: 'key', key: 'g', sort: 's' });
  const rows = await follow(rowsOf('g'));
  assert.deepEqual([key.result.sizes, key.result.values], [[6], undefined]);
  assert.equal(JSON.stringify(rows.result), '{"rows":[{"sort":"s","sizes":[6]}]}');
});

sessions('a sibling is not kept by a page that has not seen the latest state', async () => {
  const { session, follow } = open();
  const query = { type: 'key', key: 'kept' };
  await db.put('kept', 'a');
  const { version } = await follow(query);
  await db.put('kept', 'b');
  const latest = await follow(query, version);
  await assert.rejects(
    session.answer({ type: 'keep', index: 0, version }),
    /Nothing was written: the key has changed/,
  );
  const beyond = { type: 'keep', index: 'length', version: latest.version };
  await assert.rejects(session.answer(beyond), /the index/);
  assert.equal((await db.get('kept')).values.length, 2);
});

sessions('an edit keeps the expiry, and an expired key is not edited', async () => {
  const { session, follow } = open();
  const show = (key) => follow({ type: 'key', key });
  const edit = (key, { context }) =>
    session.answer({ type: 'put', key, value: btoa('edited'), context, hadExpiry: true });
  const stateOf = async (key) => {
    const read = await db.get(key);
    return [read.text(), read.expiresAtMs];
  };
  for (const key of ['brief', 'lock:brief']) {
    await db.set(key, 'a', { ttlMs: 3_600_000 });
    const { expiresAtMs } = await db.get(key);
    await edit(key, (await show(key)).result);
    assert.deepEqual(await stateOf(key), ['edited', expiresAtMs]);
  }

  const { result } = await show('brief');
  await db.counterOf('brief').expire(1);
  await eventually('it expires', async () => (await db.get('brief')).state !== 'found');
  await assert.rejects(edit('brief', result), /Nothing was written: the key has expired/);
});

sessions('a scan pauses, goes on where it was, and keeps a bounded number of names', async () => {
  let scanned = 0;
  const client = Object.assign(node.client(), {
    async *scan({ groups }) {
      if (groups) return;
      for (let n = 0; n < 7000; n++) yield Buffer.from(`many:${scanned++}`);
    },
  });
  const { search } = open({ client });
  const first = await search({});
  assert.deepEqual([first.state, first.rows.map(({ count }) => count)], ['paused', [5000]]);
  const { rows, pages } = await search({ open: ['many:'], page: 1 });
  assert.deepEqual([rows[0].name, rows.length, pages, scanned], ['many:49', 50, 101, 5000]);
  const { state, found, dropped } = await search({ batches: 20 });
  assert.deepEqual([state, found, dropped, scanned], ['ended', 46_000, 10_000, 56_000]);
});

sessions('the tree tells the type, size and time left of each key in an open folder', async () => {
  await db.put('t:a:10', 'four', { ttlMs: 3_600_000 });
  await db.increment('t:a:9');
  for (const key of ['t:b:1', 't:b:2', 't:twice', 't:twice']) await db.put(key, 'x');
  await db.setOf('t:only:set').add('a', 'b');
  await db.put('t:json', '{"v":{}}');
  await db.put({ database: 3, name: 't:elsewhere' }, 'x');
  const { search } = open({ values: 'hidden' });
  const { rows } = await search({ prefix: 't:', open: ['t:a:'] });
  assert.deepEqual(
    rows.map(({ depth, name, count, type, size }) => [depth, name, count ?? `${type} ${size}`]),
    [
      [0, 't:a:', 2],
      [1, 't:a:9', 'counter 1 B'],
      [1, 't:a:10', 'string 4 B'],
      [0, 't:b:', 2],
      [0, 't:json', 'string 8 B'],
      [0, 't:only:set', 'set 2 members'],
      [0, 't:twice', '2 siblings 2 B'],
    ],
  );
  assert.deepEqual([rows[1].ttlMs, Math.round(rows[2].ttlMs / 600_000)], [undefined, 6]);
  const other = await search({ database: 3 });
  assert.deepEqual(
    other.rows.map(({ name, size }) => [name, size]),
    [['t:elsewhere', '1 B']],
  );
});

sessions('the siblings of a cart are shown as its items, unless values are hidden', async () => {
  for (const item of ['milk', 'eggs']) {
    await using writer = node.client();
    await writer.update(item, (cart) => cart.set(item, { n: 2 }), { merge: addWinsMap() });
    await db.put('cart', (await db.get(item)).bytes());
  }
  const query = { type: 'key', key: 'cart' };
  const { page } = (await open().follow(query)).result;
  assert.deepEqual(
    page.entries.map(({ cells }) => cells.join(' ')),
    ['eggs {"n":2}', 'milk {"n":2}'],
  );
  const { result } = await open({ values: 'hidden' }).follow(query);
  assert.deepEqual([result.summary, result.page], ['mergeable, 2 items', undefined]);
});

sessions('a lease shows its token, before and after it is renewed', async () => {
  await using lease = await db.lease('lock:a', { ttlMs: 6000 });
  const { follow } = open();
  let seen;
  do {
    seen = await follow({ type: 'key', key: 'lock:a' }, seen?.version);
    assert.equal(seen.result.summary, `lease, token ${lease.token}`);
  } while (seen.result.strongVersion === lease.token);
});

sessions('the pages of a collection hold each entry once, and it is not watched', async () => {
  const { follow } = open();
  for (const [add, length, argsOf, cellsOf = argsOf] of [
    ['sadd', 10_001, (n) => [`m${n}`]],
    ['hset', 101, (n) => [`f${n}`, n]],
    ['zadd', 100, (n) => [n, `m${n}`], (n) => [`m${n}`, n]],
    ['rpush', 101, (n) => [n]],
  ]) {
    const numbers = Array.from({ length }, (_, n) => n);
    for (let at = 0; at < length; at += 5000)
      await db.operate(add, [[add, ...numbers.slice(at, at + 5000).flatMap(argsOf)]]);
    const pages = [];
    do pages.push((await follow({ type: 'key', key: add, start: pages.at(-1)?.next })).result.page);
    while (pages.at(-1).next !== undefined);
    assert.equal(pages.length, Math.ceil(length / 50));
    assert.deepEqual(
      pages.flatMap(({ entries }) => entries.map(({ cells }) => `${cells}`)).sort(),
      numbers.map((n) => `${cellsOf(n)}`).sort(),
    );
    await watches(0);
  }
});

sessions('of equal elements of a list, the chosen one is removed or none', async () => {
  const { session, follow } = open();
  const change = (action, cell, index) =>
    session.answer({
      type: 'entry',
      key: 'list',
      collection: 'list',
      action,
      bytes: [btoa(cell)],
      index,
    });
  for (const cell of 'abaca') await change('add', cell);
  await assert.rejects(
    change('remove', 'a', 2),
    /Nothing was written: this element occurs several times/,
  );
  await change('remove', 'a', 4);
  await change('remove', 'a', 0);
  await change('prepend', '\xff"');
  const { page } = (await follow({ type: 'key', key: 'list' })).result;
  assert.deepEqual(
    page.entries.flatMap(({ cells }) => cells),
    ['\\xff"', 'b', 'a', 'c'],
  );
});

sessions('an edit of an entry never overwrites a simultaneous write', async () => {
  const { session } = open();
  for (const [collection, read, writeOf] of [
    ['map', 'hget', (name) => ['hset', name, '7']],
    ['sorted-set', 'zscore', (name) => ['zadd', '7', name]],
  ]) {
    for (const key of [collection, `lock:${collection}`]) {
      const run = async (command) => (await db.operate(key, [command])).results[0];
      const set = (name, value, edited) =>
        session.answer({
          type: 'entry',
          key,
          collection,
          action: 'add',
          bytes: [btoa(name), btoa(value)],
          edited,
        });
      await set('old', '1');
      for (const [name, edited] of [['old', { name: btoa('old'), value: btoa('1') }], ['new']]) {
        await Promise.allSettled([set(name, '2', edited), run(writeOf(name))]);
        assert.equal(Buffer.from(await run([read, name])).toString(), '7', `${key} ${name}`);
      }
    }
  }
});

sessions('an entry is added to a row of a group, and to a key of another database', async () => {
  const { session } = open();
  for (const [name, key] of [
    [{ key: 'team', sort: 'ada' }, ['team', 'ada']],
    [
      { key: 'far', database: 5 },
      { database: 5, name: 'far' },
    ],
  ]) {
    const bytes = [btoa('field'), btoa('value')];
    await session.answer({ type: 'entry', collection: 'map', action: 'add', bytes, ...name });
    assert.equal(await db.mapOf(key).get('field'), 'value');
  }
});

sessions('writes to other entries do not keep an edit from being saved', async () => {
  const { session } = open();
  const map = db.mapOf('busy');
  await map.set('edited', 'before');
  const load = { isOn: true };
  const writing = Array.from({ length: 8 }, async (_, writer) => {
    for (let at = 0; load.isOn; at++) await map.set(`other ${writer}`, String(at));
  });
  const edited = { name: btoa('edited'), value: btoa('before') };
  const bytes = [btoa('renamed'), btoa('after')];
  const write = { type: 'entry', key: 'busy', collection: 'map', action: 'add', bytes, edited };
  await session.answer(write).finally(() => (load.isOn = false));
  await Promise.all(writing);
  assert.deepEqual([await map.get('edited'), await map.get('renamed')], [undefined, 'after']);
});

sessions('a query stops when another of its type comes, or nobody asks for it', async () => {
  const world = new WorldClock();
  const { follow } = open({ clock: new LifeClock(world) });
  for (const key of 'abc') await follow({ type: 'key', key });
  await follow(rowsOf('g'));
  await watches(2);
  world.advance(6001);
  await watches(0);
});

sessions('what is no request is refused with a reason', async () => {
  const { session } = open();
  for (const [request, reason] of [
    [undefined, /a request/],
    [{ type: 'follow' }, /a query/],
    [{ type: 'follow', query: { type: 'key', key: 7 } }, /the key/],
    [{ type: 'follow', query: rowsOf('') }, /group/],
    [{ type: 'follow', query: { type: 'key', key: 'k', start: '-1' } }, /the start/],
    [{ type: 'follow', query: { ...SEARCH, page: -1 } }, /the page/],
    [{ type: 'entry', key: 'k', collection: 'constructor' }, /the collection/],
    [{ type: 'entry', key: 'k', collection: 'set', action: 'add' }, /the entry/],
    [{ type: 'put', key: 'k', value: '!', context: '' }, /the value/],
    [{ type: 'delete', key: 'k', context: 'AAAA' }, /context/],
  ]) {
    await assert.rejects(session.answer(request), reason);
  }
});

sessions('a node without --allow-faults writes nothing, and forgets a closed page', async () => {
  await db.put('guarded', 'stays');
  const socket = new WebSocket(`${node.inspectorUrl.replace('http', 'ws')}/feed`);
  const told = new Map();
  socket.on('message', (text) => {
    const { tell } = JSON.parse(text);
    told.set(tell?.id, tell);
  });
  await once(socket, 'open');
  let id = 0;
  const ask = async (request) => {
    const question = { type: 'data', id: ++id, request };
    socket.send(JSON.stringify({ type: 'ask', node: node.id, ask: question }));
    await eventually('an answer', () => told.has(id));
    return told.get(id);
  };
  const { answer } = await ask({ type: 'follow', query: { type: 'key', key: 'guarded' } });
  const write = { key: 'guarded', value: '', index: 0, ...answer, ...answer.result };
  for (const type of ['put', 'delete', 'keep', 'clear', 'entry']) {
    assert.match((await ask({ ...write, type })).reason, /needs --allow-faults/);
  }
  assert.equal((await db.get('guarded')).text(), 'stays');
  await watches(1);
  socket.close();
  await watches(0);
});

sessions(
  'a key on which TYPE and the watch disagree is read again only after a pause',
  async () => {
    await db.setOf('disputed').add('a');
    const stop = new AbortController();
    const steps = [];
    const step = (name) => steps.push(name) === 4 && stop.abort();
    const client = {
      operate: (_, commands) => {
        step('type');
        return db.operate('undisputed', commands);
      },
      watch: (key) => db.watch(key),
    };
    const run = { client, signal: stop.signal, untilWrite: async () => step('pause') };
    await followKey({ type: 'key', key: 'disputed' }, run, assert.fail);
    assert.deepEqual(steps, ['type', 'pause', 'type', 'pause']);
  },
);

sessions.run();
