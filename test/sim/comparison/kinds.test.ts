/** The table of kinds covers every method and every family of commands, and its calls are right. */
import * as assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { mock } from 'node:test';
import { Client } from '../../../src/client/api/client.ts';
import { NearCache } from '../../../src/client/api/near-cache.ts';
import { KeyvCoterie } from '../../../src/client/keyv.ts';
import { ROOT } from '../../checkout.ts';
import { suite } from '../../suite.ts';
import { RedisConnection } from '../latency/redis-connection.ts';
import { runSituation } from './driver.ts';
import { SessionStore } from './store-kinds.ts';

const kinds = suite('the kinds of call');

/** The methods of each class that send no request of their own. */
const LOCAL = new Map([
  [Client, ['on', 'events', 'as', 'nowMs', 'close']],
  [NearCache, ['stats', 'close']],
  [SessionStore, ['createSession']],
  [KeyvCoterie, ['on', 'disconnect']],
]);

const methodsOf = ({ prototype }) =>
  Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .filter(([name, { value }]) => name !== 'constructor' && typeof value === 'function')
    .map(([name]) => name);

const called = new Set();
const sent = new Set();
let figures;

kinds.before(async () => {
  // What a preparation or a check calls has no kind yet, so only the measured calls are noted.
  const spyOn = (type, name, note) => {
    const method = type.prototype[name];
    mock.method(type.prototype, name, function (...args) {
      note(...args);
      return method.apply(this, args);
    });
  };
  const strike = async (testbed) => {
    for (const type of LOCAL.keys()) {
      for (const name of methodsOf(type))
        spyOn(type, name, () => called.add(`${type.name}.${name}`));
    }
    spyOn(RedisConnection, 'call', (words) => sent.add([words].flat()[0]));
    await testbed.sleep(2500);
    mock.reset();
  };
  figures = await runSituation({ strike }, 1);
});

kinds('every method that reaches a node has a kind', () => {
  const missing = [...LOCAL].flatMap(([type, local]) =>
    methodsOf(type)
      .filter((name) => !local.includes(name))
      .map((name) => `${type.name}.${name}`)
      .filter((name) => !called.has(name)),
  );
  assert.deepEqual(missing, []);
});

kinds('every family of Redis commands in the manual has a kind', () => {
  const [, table] = /^## Commands$(.*?)^## /ms.exec(
    readFileSync(join(ROOT, 'src/docs/redis.md'), 'utf8'),
  );
  const families = [...table.matchAll(/^\| (.*?) \| (.*[A-Z]{3}.*) \|$/gm)];
  assert.ok(families.length >= 15, `${families.length} families`);
  const missing = families.filter(([, , names]) => !names.split(/\W+/).some((it) => sent.has(it)));
  assert.deepEqual(
    missing.map(([, family]) => family),
    [],
  );
});

kinds('on a healthy cluster no call fails, and no result is wrong', () => {
  const troubles = Object.entries(figures).flatMap(([kind, { failures, wrongs }]) =>
    Object.keys({ ...failures, ...wrongs }).map((name) => `${kind}: ${name}`),
  );
  assert.deepEqual(troubles, []);
});

const put = ({ db, value }, key) => db.put(key, value('new'));
const failure = (code, outcome) => Object.assign(new Error(code), { code, outcome });
const putThen = (error) => (app, key) => put(app, key).then(() => Promise.reject(error));

for (const [name, kind, failures] of [
  ['lost write', { call: async () => {}, leaves: 'new' }, {}],
  ['wrong state', { call: put }, {}],
  ['wrong answer', { call: async () => 2, result: 1 }, {}],
  [
    'refused write applied',
    { call: putThen(failure('CONDITION_NOT_MET', 'unknown')), leaves: 'new' },
    { CONDITION_NOT_MET: 36 },
  ],
  ['unreadable key', { call: put, read: () => Promise.reject(new Error()) }, {}],
  [undefined, { call: putThen(failure('TIMEOUT', 'unknown')), leaves: 'new' }, { TIMEOUT: 36 }],
  [undefined, { call: () => new Promise(() => {}) }, { 'no answer': 36 }],
]) {
  kinds(`the driver counts ${name ?? Object.keys(failures)}`, async () => {
    const { faulty } = await runSituation({ kinds: { faulty: kind } }, 1);
    assert.deepEqual([faulty.wrongs, faulty.failures], [name ? { [name]: 36 } : {}, failures]);
  });
}

kinds('a kind that runs alone has its bytes counted separately', async () => {
  const { put: small, GET } = await runSituation({ isAlone: true }, 1, /^(put|GET)$/);
  const { put: large } = await runSituation({ isAlone: true, valueBytes: 10_100 }, 1, /^put$/);
  const copiesFor = (way) => Math.round((large.bytes[way] - small.bytes[way]) / (36 * 10_000));
  assert.deepEqual([copiesFor('client'), copiesFor('peer')], [1, 2]);
  assert.ok(copiesFor('disk') >= 3, `${copiesFor('disk')} copies on disks`);
  assert.ok(GET.bytes.client > 36 * 100, `${GET.bytes.client} bytes of the Redis port`);
});

kinds.run();
