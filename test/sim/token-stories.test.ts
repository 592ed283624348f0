/** A page outlasts its token function and its network, and renews its token at will (RULES A23). */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { followed, signedCluster } from './signed-cluster.ts';

const stories = suite('the token function');

const textOf = (item) => (item.reset ? 'reset' : item.text());
const never = () => new Promise(() => undefined);
const MISHAPS = {
  throws: () => assert.fail('502'),
  hangs: never,
  'gives an error page': () => 'Bad Gateway',
  'gives one word': () => 'error',
  'gives 100 kB': () => `a.b.${'c'.repeat(100_000)}`,
  'gives an object': () => ({ token: 'a.b.c' }),
};

for (const [name, mishap] of Object.entries(MISHAPS)) {
  stories(`while the function ${name}, the old token serves, also on a new connection`, () =>
    signedCluster(async ({ world, page, tokenOf, server, after }) => {
      let isUp = true;
      const db = page(() => (isUp ? tokenOf('42', { seconds: 30 }) : mishap()));
      const watched = followed(db.watch('user:42:a'), textOf);
      await after(100);
      isUp = false;
      await after(17_000);
      world.network.resetAllOf('page');
      await db.get('user:42:a');
      isUp = true;
      await after(15_000);
      await server.set('user:42:a', 'later');
      await after(100);
      assert.deepEqual(watched, { items: [undefined, 'reset', 'later'], error: undefined });
    }),
  );
}

for (const perSubject of [{ watches: 100 }, { connections: 1 }]) {
  stories(`resumed watches wait for a dead connection's share of ${Object.keys(perSubject)}`, () =>
    signedCluster(
      async ({ world, page, tokenOf, server, after }) => {
        const db = page(tokenOf('42'), { hosts: world.hosts.slice(0, 1) });
        const watch = () => followed(db.watch('user:42:a'), (item) => item.text());
        const all = Array.from({ length: 60 }, watch);
        await after(2000);
        world.network.cut('page', world.hosts[0].name);
        await after(7000);
        world.network.heal();
        await server.set('user:42:a', 'later');
        await after(40_000);
        assert.equal(all.filter(({ items }) => items.at(-1) === 'later').length, 60);
        const more = Array.from({ length: 41 }, watch);
        await after(2000);
        assert.deepEqual(
          more.flatMap(({ error }) => error?.code ?? []),
          ['TOO_MANY_WATCHES'],
        );
      },
      { perSubject },
    ),
  );
}

for (const ms of [6000, 12_000]) {
  stories(`first watches wait ${ms} ms for a token, and a request names the function`, () =>
    signedCluster(async ({ page, tokenOf, after }) => {
      const db = page(() => after(ms).then(() => tokenOf('42')));
      const watched = followed(db.watch('user:42:a'), textOf);
      const message = /token function has not answered/;
      await assert.rejects(db.get('user:42:a'), { code: 'UNREACHABLE', message });
      await after(ms);
      assert.deepEqual(watched, { items: [undefined], error: undefined });
    }),
  );
}

stories('a first watch waits for a function that fails, but not for a missing node', () =>
  signedCluster(async ({ world, page, tokenOf, after }) => {
    let answer = '<h1>Bad Gateway</h1>';
    const db = page(() => answer);
    const watched = followed(db.watch('user:42:a'), textOf);
    await assert.rejects(db.get('user:42:a'), { message: /token function .* cannot be a token/ });
    answer = tokenOf('42');
    await after(4000);
    assert.deepEqual(watched, { items: [undefined], error: undefined });
    for (const { name } of world.hosts) world.network.cut('page', name);
    await assert.rejects(
      page(() => answer)
        .watch('user:42:a')
        .next(),
      { code: 'UNREACHABLE' },
    );
  }),
);

stories('a token that has expired while its call hung ends no watch', () =>
  signedCluster(async ({ world, page, tokenOf, after }) => {
    const delays = [12_000, 4000];
    const fetchToken = async () => {
      const token = tokenOf('42', { seconds: 10 });
      await after(delays.shift() ?? 0);
      return token;
    };
    const db = page(fetchToken, { hosts: world.hosts.slice(0, 1) });
    const watched = followed(db.watch('user:42:a'), textOf);
    await after(18_000);
    assert.deepEqual(watched, { items: [undefined], error: undefined });
  }),
);

stories('a call that hangs is repeated, also if its connection has died silently', () =>
  signedCluster(async ({ world, page, tokenOf, after }) => {
    const answers = [never(), tokenOf('42')];
    const db = page(() => answers.shift(), { hosts: world.hosts.slice(0, 1) });
    const watched = followed(db.watch('user:42:a'), textOf);
    await after(100);
    world.network.cut(world.hosts[0].name, 'page');
    await after(9000);
    world.network.heal();
    await after(4000);
    assert.deepEqual(watched, { items: [undefined], error: undefined });
  }),
);

stories('renewToken brings new roles without a gap, and then another user', () =>
  signedCluster(async ({ page, tokenOf, after }) => {
    let token = tokenOf('42');
    const db = page(() => token);
    await db.renewToken();
    const [own, room] = ['user:42:a', 'room:7:a'].map((key) => followed(db.watch(key), textOf));
    await assert.rejects(db.get('room:8:a'), { code: 'FORBIDDEN' });
    await db.renewToken();
    token = tokenOf('42', { roles: ['write:user:42:', 'read:room:8:'] });
    await after(100);
    await db.renewToken();
    assert.equal(room.error?.code, 'FORBIDDEN');
    await db.get('room:8:a');
    assert.deepEqual(own, { items: [undefined], error: undefined });
    token = tokenOf('4');
    await db.renewToken();
    await db.set('user:4:a', 'mine');
  }),
);

stories('a late token does not undo a logout', () =>
  signedCluster(async ({ page, tokenOf, after }) => {
    const answers = [tokenOf('42'), after(1000).then(() => tokenOf('42'))];
    const db = page(() => answers.shift());
    const watched = followed(db.watch('user:42:a'), textOf);
    await after(100);
    await Promise.all([db.renewToken(), db.renewToken()]);
    await after(3000);
    assert.equal(watched.error?.code, 'FORBIDDEN');
    await assert.rejects(db.get('user:42:a'), { code: 'FORBIDDEN' });
  }),
);

stories('a logout ends the watches although their last node is gone', () =>
  signedCluster(async ({ world, page, tokenOf, after }) => {
    const answers = [tokenOf('42')];
    const db = page(() => answers.shift());
    const watched = followed(db.watch('user:42:a'), textOf);
    const { node } = await db.get('user:42:a');
    await after(100);
    world.killForGood(world.hostOf(node));
    await db.renewToken();
    await after(10_000);
    assert.equal(watched.error?.code, 'FORBIDDEN');
  }),
);

stories('a resumed watch waits for a wiped node to learn the features of its cluster', () =>
  signedCluster(async ({ world, page, tokenOf, server, after }) => {
    const [host] = world.hosts;
    const db = page(tokenOf('42'), { hosts: [host] });
    const watched = followed(db.watch('user:42:a'), (item) => item.text());
    await after(100);
    const heal = world.cutOff([host]);
    world.crash(host);
    world.wipe(host);
    world.start(host);
    await after(20_000);
    heal();
    await server.set('user:42:a', 'later');
    await after(20_000);
    assert.deepEqual([watched.error, watched.items.at(-1)], [undefined, 'later']);
  }),
);

stories('a resumed watch gives up if its node lacks the feature for a minute', () =>
  signedCluster(async ({ world, page, tokenOf, after }) => {
    const [host] = world.hosts;
    const watched = followed(page(tokenOf('42'), { hosts: [host] }).watch('user:42:a'), textOf);
    await after(100);
    world.cutOff([host]);
    world.crash(host);
    world.wipe(host);
    world.start(host);
    await after(80_000);
    assert.deepEqual([watched.error?.code, watched.error?.details.feature], ['NOT_READY', 'watch']);
  }),
);

stories('a logout also ends a connection that awaits its WELCOME', () =>
  signedCluster(async ({ world, page, tokenOf, after }) => {
    const answers = [tokenOf('42')];
    const db = page(() => answers.shift(), { hosts: world.hosts.slice(0, 1) });
    world.network.clog(world.hosts[0].name, 'page');
    const read = db.get('user:42:a');
    await after(100);
    await db.renewToken();
    world.network.heal();
    await assert.rejects(read, { code: 'FORBIDDEN' });
  }),
);

stories('renewToken says why it fails, and the old token stays', () =>
  signedCluster(async ({ world, page, tokenOf }) => {
    await assert.rejects(page(tokenOf('42')).renewToken(), { code: 'BAD_ARGUMENT' });
    let answer = () => tokenOf('42');
    const db = page(() => answer());
    await db.get('user:42:a');
    answer = MISHAPS.throws;
    await assert.rejects(db.renewToken(), { code: 'UNREACHABLE', message: /function.*502/ });
    answer = never;
    await assert.rejects(db.renewToken(), { code: 'TIMEOUT', message: /token function/ });
    await assert.rejects(db.renewToken({ signal: AbortSignal.abort() }), { code: 'CANCELLED' });
    await db.get('user:42:a');
    answer = () => tokenOf('42');
    for (const { name } of world.hosts) world.network.cut('page', name);
    await assert.rejects(db.renewToken({ timeoutMs: 500 }), { code: 'TIMEOUT', message: /node/ });
    await Promise.all([assert.rejects(db.renewToken(), { code: 'CANCELLED' }), db.close('now')]);
  }),
);

stories.run();
