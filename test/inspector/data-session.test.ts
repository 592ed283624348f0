/** What a node does with the requests of a Data view, whatever the page sends. */
import * as assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { WebSocket } from 'ws';
import { systemClock } from '../../src/adapters/system-clock.ts';
import { startNode } from '../../src/index.ts';
import { DataSession } from '../../src/inspector/data-session.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { eventually } from '../eventually.ts';
import { suite } from '../suite.ts';

const sessions = suite('the session of a Data view');

let dataDir, node, db;
let opened = [];

sessions.before(async () => {
  dataDir = mkdtempSync(join(tmpdir(), 'coterie-session-'));
  node = await startNode({ dataDir, admin: '127.0.0.1:0', partitions: 8, logLevel: 'silent' });
  db = node.client();
});

sessions.after.each(() => {
  for (const session of opened) session.close();
  opened = [];
});

sessions.after(async () => {
  await node.stop();
  rmSync(dataDir, { recursive: true, force: true });
});

const open = (parts = {}) => {
  const usual = { name: 'page', clock: systemClock, values: 'shown', writes: 'allowed' };
  const session = new DataSession({ ...usual, client: node.client(), ...parts });
  opened.push(session);
  const follow = (query, seen) => session.answer({ type: 'follow', query, seen });
  return { session, follow };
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

sessions('a search stops at 500 names', async () => {
  const keys = Array.from({ length: 600 }, (_, n) => ({ key: `many:${n}`, value: '' }));
  for await (const { error } of db.putMany(keys)) assert.equal(error, undefined);
  const { follow } = open();
  const search = async (prefix, seen) => {
    const { version, result } = await follow({ type: 'search', prefix, turn: 0 }, seen);
    const isOver = result !== undefined && result.state !== 'searching';
    return isOver ? [result.state, result.found.length] : search(prefix, version);
  };
  assert.deepEqual(await search('many:'), ['full', 500]);
  assert.deepEqual(await search('many:59'), ['complete', 11]);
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
  for (const type of ['put', 'delete', 'keep']) {
    assert.match((await ask({ ...write, type })).reason, /needs --allow-faults/);
  }
  assert.equal((await db.get('guarded')).text(), 'stays');
  await watches(1);
  socket.close();
  await watches(0);
});

sessions.run();
