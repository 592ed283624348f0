/** Keys of databases 1 to 15, at simulated nodes (RULES G4). */
import * as assert from 'node:assert/strict';
import { EVERY_DATABASE, databaseKey } from '../../src/core/base/databases.ts';
import { bytesOfString } from '../../src/core/base/ids.ts';
import { suite } from '../suite.ts';
import { codeOf } from './cluster.ts';
import { KEY, typed } from './typed-cluster.ts';

const stories = suite('databases');
const key = databaseKey(1, KEY);

stories('a value in any database keeps a prefix plain, and a strong one holds in all', () => {
  const { ask, put, run } = typed();
  const add = () => {
    const args = { prefix: bytesOfString(KEY) };
    const reply = ask(0, { type: 'admin', command: 'strong.add', args, timeoutMs: 5000 }, 2000);
    return reply.result?.state === 'checking' ? add() : (reply.result?.state ?? reply.message);
  };
  run(0, 'set v', { key });
  assert.match(add(), /n1 has keys with this prefix/);
  run(0, 'del', { key });
  assert.equal(add(), 'strong');
  const take = (database) =>
    put(1, 'v', { key: databaseKey(database, KEY), onlyIf: 'absent' }, 500);
  for (const database of [0, 1, 15]) assert.ok(take(database).version > 0);
  assert.equal(codeOf(take(1)), 'CONDITION_NOT_MET');
});

stories('a scan lists one database, or all of them', () => {
  const { world, ask, run } = typed();
  const page = { type: 'scan', partition: world.partitionOf(KEY), limit: 9, timeoutMs: 3000 };
  const scan = (database) => ask(0, { ...page, database }, 500);
  assert.deepEqual([run(0, 'incr'), run(0, 'incr', { key })], [1, 1]);
  assert.deepEqual([scan(0).keys, scan(1).keys, scan(2).keys], [[KEY], [key], []]);
  assert.deepEqual(scan(EVERY_DATABASE).keys.toSorted(), [KEY, key]);
});

stories.run();
