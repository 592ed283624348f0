/** Runs the functions of every recipe from six clients at once, on three nodes. */
import * as assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { linkCoterie } from '../doc-programs.ts';
import { eventually } from '../eventually.ts';
import { suite } from '../suite.ts';
import { LiveCluster } from './harness.ts';

const recipes = suite('recipes under concurrency');
const PAGE = readFileSync(new URL('../../../src/docs/guides/recipes.md', import.meta.url), 'utf8');
const NAMES = [...'abcdef'];
const each = (users, call) => Promise.all(users.map((user, at) => call(user, NAMES[at], at)));
const FIELDS = Object.fromEntries(NAMES.map((name) => [name, 1]));

/** What each recipe promises. It is checked in several rounds, each with another `id`. */
const PROMISES = {
  'A unique name': async (users, id) => {
    const claims = () => each(users, ({ claim }, name) => claim(id, name));
    const won = await claims();
    assert.equal(won.filter(Boolean).length, 1);
    assert.deepEqual(await claims(), won);
  },
  Presence: async (users, id) => {
    const seen = users[0].whoIsIn(id, AbortSignal.timeout(60_000));
    const until = async (names) => {
      while ((await seen.next()).value.toSorted().join('') !== names);
    };
    await until('');
    await each(users, ({ heartbeat }) => Promise.all(NAMES.map((name) => heartbeat(id, name))));
    await until('abcdef');
    await each(users, (user, _, at) => user[at % 3 ? 'leave' : 'heartbeat'](id, NAMES[at % 3]));
    await until('adef');
    await seen.return();
  },
  'Chat history': async (users, id) => {
    const live = await users[0].db.subscribe(`chat:${id}`);
    await each(users, ({ say }, name) => say(id, name, 'hello'));
    const heard = await each(users, async () => JSON.parse((await live.next()).value.text()).name);
    await live.return();
    assert.deepEqual(heard.toSorted(), NAMES);
    const [first, ...others] = await each(users, ({ history }) => history(id));
    assert.deepEqual(first.page.map(({ name }) => name).toSorted(), NAMES);
    for (const other of others) assert.deepEqual(other, first);
  },
  'A rate limit': async (users, id) => {
    const allowed = await each([...users, ...users], ({ allow }) => allow(id));
    assert.equal(allowed.filter(Boolean).length, 5);
  },
  Sessions: async (users, name, round) => {
    const { db, logIn, load, logOut } = users[round % users.length];
    const id = await logIn(name);
    const page = (n) =>
      each(users, ({ save, renew }, field) => Promise.all([renew(id), save(id, { [field]: n })]));
    assert.ok((await page(1)).every(([isRenewed]) => isRenewed));
    assert.deepEqual(await load(id), { name, ...FIELDS });
    const { values, expiresAtMs } = await db.get(`session:${id}`);
    assert.ok(values.length === 1 && expiresAtMs > Date.now());
    await Promise.all([page(2), logOut(id)]);
    await page(3);
    assert.equal(await load(id), undefined);
  },
  'A leaderboard': async (users, id, round) => {
    await each(users, ({ score }) => score(id, round + 1));
    assert.deepEqual(await users[0].board.top(1), [[id, 6 * (round + 1)]]);
  },
  'A leader': async (users) => {
    let leaders = 0;
    const work = async () => {
      leaders += 1;
      await sleep(5);
      return leaders--;
    };
    assert.deepEqual(await each(users, ({ asLeader }) => asLeader(work)), [1, 1, 1, 1, 1, 1]);
  },
  'A cart': async (users, id) => {
    await users[0].add(id, 'milk', 1);
    await Promise.all([
      each(users, ({ add }, item) => add(id, item, 1)),
      users[1].remove(id, 'milk'),
    ]);
    assert.deepEqual(await users[2].cartOf(id), FIELDS);
  },
  'Feature flags': async (users, id) => {
    for (const wanted of [false, true, false, true]) {
      await users[0].setFlag(id, wanted);
      assert.equal(await users[0].isOn(id), wanted);
      const isSeen = async () => !(await each(users, ({ isOn }) => isOn(id))).includes(!wanted);
      await eventually('every user sees the flag', isSeen);
    }
  },
  'A read-through cache': async (users, id) => {
    const options = { timeoutMs: 30_000 };
    await each(users, ({ cached }, name) => cached(id, () => name, options));
    const values = await each(users, ({ cached }) => cached(id, assert.fail, options));
    assert.ok(new Set(values).size === 1 && NAMES.includes(values[0]));
  },
  'A daily job': async (users, id) => {
    let runs = 0;
    await each([...users, ...users], ({ daily }) => daily(id, () => (runs += 1)));
    assert.equal(runs, 1);
  },
  'Many keys at once': async (users, id) => {
    const list = NAMES.map((name) => ({ id: id + name }));
    await each(users, ({ store }) => store(list));
    assert.deepEqual(await users[0].find(list.map((product) => product.id)), list);
  },
};

let cluster;
recipes.before(async () => {
  cluster = await LiveCluster.start(3, ['--partitions', '8', '--strong', 'name:,lock:']);
  linkCoterie(cluster.dir);
});
recipes.after(() => cluster?.end());

/** Imports what `code` declares before it first calls something, with a client of the node `at`. */
const userOf = (title, code, at) => {
  const [declared] = code.split(/^(?:await |console\.|const \w+ = await )/m);
  const options = JSON.stringify({ timeoutMs: 30_000, addresses: at < 3 ? 'given' : 'learnt' });
  const file = join(cluster.dir, `${title} ${at}.mjs`);
  const exported = declared.replaceAll(/^(?=const |async function)/gm, 'export ');
  writeFileSync(file, exported.replaceAll(/'ws:.*?'/g, `'${cluster.urls[at % 3]}', ${options}`));
  return import(pathToFileURL(file).href);
};

for (const section of PAGE.split(/^## /m)) {
  const [, title, code] = /^(.*?)\n.*?```js\n(.*?)```/s.exec(section) ?? [];
  if (code === undefined) continue;
  recipes(title, async () => {
    const users = await Promise.all(NAMES.map((_, at) => userOf(title, code, at)));
    try {
      const rounds = title === 'Sessions' ? 18 : 3;
      for (let round = 0; round < rounds; round++)
        await PROMISES[title](users, `id${round}`, round);
    } finally {
      await each(users, ({ db }) => db.close());
    }
  });
}

recipes.run();
