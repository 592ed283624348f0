/** What `db.set` does through lost owners and cuts, with real clients on the simulated network (RULES T7). */
import * as assert from 'node:assert/strict';
import { Client } from '../../src/client/api/client.ts';
import { connectOn } from '../../src/client/api/connect.ts';
import { json } from '../../src/client/datatypes/codecs.ts';
import { clientOver } from '../../src/client/direct-transport.ts';
import { nodeMd5 } from '../../src/client/transport/node-socket.ts';
import { parsePrefixDefaults } from '../../src/node/requests/coordinator/prefix-defaults.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import { loseAnswer, simulated, simulatedStrong } from '../client/simulated.ts';
import { askOverWire } from '../client/over-wire.ts';
import { suite } from '../suite.ts';
import { KEY, lastOf, requestOf, typed } from './typed-cluster.ts';

const stories = suite('set');

/** A client at the host `app` that is connected to the first owner of `k`, and another of a peer. */
const atTheOwner = async ({ world, connect, after }, options = {}) => {
  const links = world.network.linksOf('app');
  const platform = {
    sockets: { dial: (address, events) => links.dial(address, 'client', events) },
    clock: new LifeClock(world.clock, 0),
    random: world.random('app'),
    md5: nodeMd5,
    coordination: 'owner',
  };
  const owner = world.hostOf(world.hosts[0].node.ringView.ownersOf(KEY)[0]);
  const db = connectOn(platform, owner.address, options);
  for (let round = 0; round < 2; round++) {
    await db.set('k', 'old');
    await after(200);
  }
  const { client: other } = connect(world.hosts.findIndex((host) => host !== owner));
  return { db, owner, other };
};

const textsOf = async (db, key = 'k', options = {}) => (await db.get(key, options)).texts();

const FAULTS = {
  dies: (world, owner) => world.crash(owner),
  freezes: (_, owner) => owner.clock.pause(6000),
};

const LATER_WRITES = {
  set: [(db) => db.set('k', 'later'), ['later']],
  delete: [(db) => db.delete('k'), []],
  update: [(db) => db.update('k', () => 'later'), ['later']],
};

for (const [fault, strike] of Object.entries(FAULTS)) {
  stories(`it succeeds if the owner ${fault} before it has the request`, () =>
    simulated(async (cluster) => {
      const { world, after } = cluster;
      const { db, owner, other } = await atTheOwner(cluster);
      const setting = db.set('k', 'new');
      strike(world, owner);
      await setting;
      assert.deepEqual(await textsOf(other), ['new']);
      await other.delete('k');
      if (owner.node === undefined) world.start(owner);
      await after(8000);
      assert.deepEqual(await textsOf(other, 'k', { r: 3 }), []);
    }),
  );

  /** The owner applies a set of 5, and fails after `meanwhile`, before the client has its answer. */
  const unanswered = async (cluster, meanwhile) => {
    const { db, owner, other } = await atTheOwner(cluster);
    cluster.world.network.cut(owner.name, 'app');
    const setting = db.set('k', '5').catch((error) => error);
    await cluster.after(200);
    assert.deepEqual(await textsOf(other), ['5']);
    await meanwhile(other);
    strike(cluster.world, owner);
    return { error: await setting, texts: await textsOf(other) };
  };

  stories(`the owner ${fault}: the repeat succeeds, and keeps a later increment`, () =>
    simulated(async (cluster) => {
      const seen = await unanswered(cluster, (other) => other.increment('k'));
      assert.deepEqual(seen, { error: undefined, texts: ['6'] });
    }),
  );

  for (const [name, [write, left]] of Object.entries(LATER_WRITES)) {
    stories(`the owner ${fault}: the repeat does not undo a later ${name}`, () =>
      simulated(async (cluster) => {
        const { error, texts } = await unanswered(cluster, write);
        assert.deepEqual(texts, left);
        assert.notEqual(error?.outcome, 'refused');
      }),
    );
  }
}

stories('a node that passes it on keeps the stamp', () =>
  simulated(async ({ connect }) => {
    for (const at of [0, 1, 2]) {
      const { client, link } = connect(at);
      loseAnswer(link, 'operate');
      await client.set('k', `through ${at}`);
      assert.deepEqual(await textsOf(client), [`through ${at}`]);
    }
  }),
);

stories('after a cut, get, range and watch show the later value alone', () =>
  simulated(async ({ world, connect, after }) => {
    const [left, right] = [connect(0).client, connect(1).client];
    const row = ['room', 'alice'];
    await left.set(row, 'before');
    const watched = [];
    const watching = (async () => {
      for await (const state of left.watch(row)) watched.push(state.texts());
    })();
    const mend = world.cutOff([world.hosts[0]]);
    await after(4000);
    await left.set(row, 'left', { w: 1, ttlMs: 90_000 });
    await right.set(row, 'right', { ttlMs: 30_000 });
    const apart = await left.get(row);
    assert.equal(apart.text(), 'left');
    mend();
    await after(10_000);
    for (const db of [left, right]) {
      const merged = await db.get(row);
      assert.deepEqual([merged.texts(), merged.expiresAtMs], [['right'], apart.expiresAtMs]);
      assert.deepEqual((await db.range('room').next()).value.texts(), ['right']);
    }
    await left.close();
    await watching;
    assert.deepEqual(watched.at(-1), ['right']);
    assert.ok(watched.every((texts) => texts.length === 1));
  }),
);

stories('it replaces siblings and any type, whatever the clock of its client says', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    for (const skewMs of [4000, -4000, 86_400_000, -86_400_000]) {
      await client.put('k', 'a sibling');
      await connect(1, skewMs).client.as(json()).set('k', skewMs);
      assert.deepEqual((await client.getJson('k')).values, [skewMs]);
    }
    await client.setOf('members').add('a');
    await client.set('members', 'text');
    assert.deepEqual(await textsOf(client, 'members'), ['text']);
  }),
);

stories('sets of one client keep their order, even if the first has to be sent again', () =>
  simulated(async ({ connect }) => {
    const { client, link } = connect(0);
    await client.set('k', 'old');
    const { send } = link;
    link.send = (_, reply) => {
      link.send = send;
      reply({ type: 'failed', code: 'OVERLOADED', message: '', details: { retryAfterMs: 100 } });
    };
    await Promise.all(Array.from({ length: 70 }, (_, n) => client.set('k', String(n))));
    assert.deepEqual(await textsOf(client), ['69']);
  }),
);

stories('a set does not count as durable by a later one that reached no disk', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    await connect(1, 4000).client.set('k', 'dated ahead');
    const [durable, buffered] = [3, 0].map((dw) => client.set('k', `dw ${dw}`, { w: 3, dw }));
    await assert.rejects(durable, { code: 'CONDITION_NOT_MET', outcome: 'refused' });
    await buffered;
    assert.deepEqual(await textsOf(client), ['dw 0']);
  }),
);

stories('overlapping sets whose stamps are refused are written while more keep coming', () =>
  simulated(async ({ connect, after }) => {
    const { client, link } = connect(0);
    await connect(1, 4000).client.set('k', 'dated ahead');
    const { send } = link;
    link.send = (request, reply, ...rest) =>
      send.call(link, request, (answer) => void after(20).then(() => reply(answer)), ...rest);
    const sets = [];
    let answered = 0;
    for (let n = 0; n < 100; n++) {
      sets.push(client.set('k', String(n)).then(() => answered++));
      await after(5);
    }
    assert.ok(answered > 50, `${answered} were answered`);
    await Promise.all(sets);
    assert.deepEqual(await textsOf(client), ['99']);
  }),
);

for (const writers of [1, 2]) {
  stories(`new sets of a hot key do not wait for old retries, with ${writers} writing`, () =>
    simulated(async ({ world, connect, after }) => {
      const { client, link } = connect(0);
      const { client: other } = connect(1);
      const { send } = link;
      link.send = (_, reply) =>
        reply({
          type: 'failed',
          code: 'QUORUM_NOT_MET',
          message: '',
          details: { outcome: 'refused' },
        });
      const sets = [];
      for (let n = 0; n < 100; n++) {
        sets.push(client.set('k', 'during the outage').catch(() => undefined));
        await after(20);
      }
      link.send = send;
      if (writers === 2) {
        await other.set('k', 'of another client');
        await after(300);
      }
      let slowestMs = 0;
      for (let n = 0; n < 100; n++) {
        const fromMs = world.clock.nowMs;
        const ended = () => (slowestMs = Math.max(slowestMs, world.clock.nowMs - fromMs));
        sets.push(client.set('k', String(n)).then(ended));
        await after(20);
      }
      await Promise.all(sets);
      assert.ok(slowestMs < 100, `a set took ${slowestMs} ms`);
      assert.deepEqual(await textsOf(client), ['99']);
    }),
  );
}

/** Sends a set that is overtaken, and delays and alters the answers to its copies. */
const hedged = async ({ world, after }, { delaysMs, replies = [] }) => {
  const { handler } = world.hosts[0].node;
  const parts = (name, skewMs) => ({
    clock: new LifeClock(world.clock, skewMs),
    random: world.random(name),
  });
  const other = clientOver(handler, parts('other', 4000));
  await other.set('k', 'dated ahead');
  const attempts = [];
  const request = (build, ended) => {
    const sent = build();
    const at = attempts.push(sent.attempt) - 1;
    askOverWire(world, world.hosts[0], sent, async (reply) => {
      await after(delaysMs[at] ?? 0);
      ended({ type: 'replied', reply: { ...reply, ...replies[at] } });
    });
    return { cancel() {}, asked: () => `n${at}` };
  };
  const db = new Client({ request, problem() {}, close() {} }, parts('app', 0));
  const error = await db.set('k', 'new').catch((it) => it);
  return { attempts, outcome: error?.outcome, text: (await other.get('k')).text() };
};

for (const [which, delaysMs] of [
  ['first', [1500, 500]],
  ['hedged', [1500, 0]],
]) {
  stories(`it is written if both copies were overtaken, and the ${which} says so first`, () =>
    simulated(async (cluster) => {
      const seen = await hedged(cluster, { delaysMs });
      assert.deepEqual(seen, { attempts: [1, 2, undefined], outcome: undefined, text: 'new' });
    }),
  );

  stories(`it stays unknown if a copy may have written, and the ${which} ends first`, async () => {
    // The second is the answer of an older node.
    for (const replies of [[{ code: 'TIMEOUT', details: {} }], [{}, { details: {} }]]) {
      await simulated(async (cluster) => {
        const { outcome, text } = await hedged(cluster, { delaysMs, replies });
        assert.deepEqual([outcome, text], ['unknown', 'dated ahead']);
      });
    }
  });
}

stories('large sets at a silent node are hedged a few at a time, and all succeed', () =>
  simulated(async ({ world, after }) => {
    let [open, most] = [0, 0];
    const request = (build, ended) => {
      if (build().attempt > 1) {
        most = Math.max(most, ++open);
        void after(50).then(() => {
          open -= 1;
          return ended({ type: 'replied', reply: { type: 'operated', results: [null] } });
        });
      }
      return { cancel() {}, asked: () => 'n1' };
    };
    const parts = { clock: new LifeClock(world.clock), random: world.random('app') };
    const db = new Client({ request, problem() {}, close() {} }, parts);
    await Promise.all(
      Array.from({ length: 40 }, (_, at) => db.set(`k${at}`, new Uint8Array(2 ** 18))),
    );
    assert.equal(most, 4);
  }),
);

stories('a stamp that is far ahead, too old or not of a plain SET writes nothing', () => {
  const { world, ask, run } = typed();
  const stamped = (line, aheadMs) => {
    const writtenAt = Math.floor(world.hosts[0].clock.wallMs()) + aheadMs;
    return lastOf(
      ask(0, requestOf(line, { stamped: true, putId: 'a'.repeat(16), writtenAt }), 500),
    );
  };
  for (const code of [stamped('set v', 60_000), stamped('set v', -3_600_000), stamped('incr', 0)]) {
    assert.equal(code, 'CONDITION_NOT_MET');
  }
  assert.equal(run(0, 'get'), null);
  assert.equal(stamped('set v', 0), 'OK');
});

const secondsLeft = async (db, key) => {
  const { expiresAtMs } = await db.get(key);
  return expiresAtMs && Math.round((expiresAtMs - db.nowMs()) / 1000);
};

stories('a strong key is set through a lost answer, and tells its expiry', () =>
  simulatedStrong(async ({ connect }) => {
    const { client, link } = connect(0);
    await client.set('s:k', 'old');
    loseAnswer(link, 'operate');
    await client.set('s:k', 'new', { ttlMs: 60_000 });
    assert.deepEqual(await textsOf(client, 's:k'), ['new']);
    assert.equal(await secondsLeft(client, 's:k'), 60);
  }),
);

for (const coordination of ['owner', 'client']) {
  stories(`a get by the ${coordination} tells when the last value expires`, () =>
    simulated(
      async (cluster) => {
        const { db } = await atTheOwner(cluster, { coordination });
        const steps = [
          ['set', 'k', 60_000, 60],
          ['put', 'k', 90_000, 90],
          ['put', 'k', 30_000, 90],
          ['set', 'k', undefined, undefined],
          ['put', 'plain', 60_000, 60],
          ['put', 'plain', 30_000, 60],
          ['put', 'plain', undefined, undefined],
          ['set', 'brief:k', undefined, 20],
          ['set', 'brief:k', Infinity, undefined],
        ];
        for (const [method, key, ttlMs, seconds] of steps) {
          await db[method](key, 'v', { ttlMs });
          assert.equal(await secondsLeft(db, key), seconds, `${method} ${key} ${ttlMs}`);
        }
        await db.set('k', 'v', { ttlMs: 100 });
        await cluster.after(200);
        const { state, expiresAtMs } = await db.get('k');
        assert.deepEqual([state, expiresAtMs], ['deleted', undefined]);
      },
      3,
      parsePrefixDefaults(['brief:=ttl:20s']),
    ),
  );
}

stories.run();
