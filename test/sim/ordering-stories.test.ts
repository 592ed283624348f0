/** Conditional puts and deletes go to the node that orders their key (RULES T11), also in its faults. */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { suite } from '../suite.ts';
import {
  CLAIMS,
  PLAIN_CALLS,
  assertLinearizable,
  breakLink,
  failuresIn,
  jitter,
  orderedCluster,
  startRaces,
} from './ordered-calls.ts';

const stories = suite('one node orders the conditions of a key');

const PLAIN = { kinds: [PLAIN_CALLS], everyMs: 10 };

const ordererOf = ({ world }, key) =>
  world.hostOf(world.hosts[0].node.ringView.ownersOf(keyOfText(key))[0]);
const othersOf = (cluster, key) =>
  cluster.world.hosts.filter((host) => host !== ordererOf(cluster, key));
const clientAt = (cluster, host) => cluster.connect(host, { coordination: 'server' });

/** Runs races for `ms`, and `fault` after their first 100 ms. */
const raced = (cluster, how, ms, fault = () => {}) =>
  cluster.run(
    (async () => {
      const races = startRaces(cluster, how);
      await cluster.sleep(100);
      fault();
      await cluster.sleep(ms);
      return races.stop();
    })(),
  );

for (const nodes of [3, 5]) {
  stories(`puts, renewals and deletes take effect one at a time on ${nodes} nodes`, async () => {
    assertLinearizable(await raced(orderedCluster({ nodes }), PLAIN, 1500));
  });

  stories(`a burst of 600 ifAbsent puts on ${nodes} nodes has one winner at once`, async () => {
    const cluster = orderedCluster({ nodes });
    const { clock, hosts } = cluster.world;
    const clients = hosts.map((host) => clientAt(cluster, host));
    await cluster.run(Promise.all(clients.map((db) => db.get('connected'))));
    const retries = [];
    for (const db of clients) db.on((event) => event.type === 'retrying' && retries.push(event));
    const startedMs = clock.nowMs;
    const put = (_, at) =>
      clients[at % nodes].put('k', `${at}`, { ifAbsent: true }).catch((error) => error);
    const ended = await cluster.run(Promise.all(Array.from({ length: 600 }, put)));
    assert.ok(clock.nowMs - startedMs < 100, `${clock.nowMs - startedMs} ms`);
    const refused = ended.filter(
      (it) => it.code === 'CONDITION_NOT_MET' && it.outcome === 'refused',
    );
    const applied = ended.filter((it) => it.outcome === 'applied');
    assert.deepEqual([applied.length, refused.length, retries], [1, 599, []]);
  });
}

stories('a pause of 150 ms keeps the order', async () => {
  const cluster = orderedCluster({ nodes: 3 });
  const pause = () => cluster.world.hosts[1].clock.pause(150);
  assertLinearizable(await raced(cluster, PLAIN, 500, pause));
});

stories('the order holds while a node steps aside', async () => {
  const cluster = orderedCluster({ nodes: 3 });
  const { world } = cluster;
  const request = { type: 'admin', command: 'node.aside', args: { end: false }, timeoutMs: 1000 };
  jitter(cluster);
  assertLinearizable(
    await raced(cluster, CLAIMS, 60, () => world.ask(world.hosts[1], request, () => {})),
  );
});

const FAULTS = {
  'a pause of 400 ms': (_, host) => host.clock.pause(400),
  'a freeze': (_, host) => host.clock.pause(20_000),
  'a kill': (world, host) => world.crash(host, 'kill'),
};

for (const [name, fault] of Object.entries(FAULTS)) {
  for (const nodes of [3, 5]) {
    stories(`${name} of one of ${nodes} nodes fails no call`, async () => {
      const cluster = orderedCluster({ nodes });
      const strike = () => fault(cluster.world, cluster.world.hosts[1]);
      assert.deepEqual(failuresIn(await raced(cluster, PLAIN, 1000, strike)), []);
    });
  }
}

/** Gives `story` a client at each node that does not order `k`, which holds a value. */
const besideOrderer = (story, nodes = 3) => {
  const cluster = orderedCluster({ nodes });
  const clients = othersOf(cluster, 'k').map((host) => clientAt(cluster, host));
  const { clock } = cluster.world;
  const timed = async (call) => {
    const startedMs = clock.nowMs;
    await call;
    return clock.nowMs - startedMs;
  };
  return cluster.run(
    (async () => {
      await Promise.all(clients.map((db) => db.get('connected')));
      await clients[0].put('k', 'v', { w: 3 });
      await story({ cluster, clients, timed, orderer: ordererOf(cluster, 'k') });
    })(),
  );
};

stories('two deletes that meet while their orderer is frozen both succeed', () =>
  besideOrderer(async ({ clients, timed, orderer }) => {
    orderer.clock.pause(20_000);
    const ms = await timed(Promise.all(clients.map((db) => db.delete('k'))));
    assert.ok(ms >= 200 && ms < 300, `${ms} ms`);
    assert.deepEqual((await clients[0].get('k')).values, []);
    assert.ok((await timed(clients[0].delete('k'))) < 50, 'an overdue orderer is skipped');
  }),
);

stories('a frozen orderer costs a put at most half of a short timeout', () =>
  besideOrderer(async ({ clients: [db], orderer }) => {
    const { context } = await db.get('k');
    orderer.clock.pause(20_000);
    await db.put('k', 'next', { context, ifContext: true, timeoutMs: 150 });
    assert.equal((await db.get('k')).text(), 'next');
  }),
);

// The pause begins before the put arrives, or at some moment of the orderer's read.
for (const afterMs of [0, 1, 2]) {
  stories(`a put does not return when its orderer pauses ${afterMs} ms after the call`, () =>
    besideOrderer(async ({ cluster, clients: [db], orderer }) => {
      await db.delete('k');
      await cluster.sleep(50);
      void cluster.sleep(afterMs).then(() => orderer.clock.pause(900));
      // A record remembers the ids of its last 32 overwritten puts.
      for (let holder = 0; holder < 20; holder++) {
        await db.put('k', `holder ${holder}`, { ifAbsent: true });
        await db.delete('k');
      }
      await cluster.sleep(1200);
      assert.equal((await db.get('k', { r: 3 })).text(), undefined);
    }),
  );
}

stories('a condition that already fails is refused without its orderer', () =>
  besideOrderer(async ({ clients: [db], timed, orderer }) => {
    orderer.clock.pause(20_000);
    const refusal = { code: 'CONDITION_NOT_MET', outcome: 'refused' };
    const ms = await timed(assert.rejects(db.put('k', 'next', { ifAbsent: true }), refusal));
    assert.ok(ms < 100, `${ms} ms`);
  }),
);

for (const [write, options, msMin, msMax] of [
  ['put', { lastWriteWins: true }, 1250, 1350],
  ['set', {}, 0, 100],
]) {
  stories(`a delete ends although the key is ${write} all the time`, () =>
    besideOrderer(async ({ cluster, clients: [db, writer], timed }) => {
      const load = { isOn: true };
      const writing = (async () => {
        const writes = [];
        for (; load.isOn; await cluster.sleep(0.7)) writes.push(writer[write]('k', 'w', options));
        await Promise.all(writes);
      })();
      await cluster.sleep(20);
      const ms = await timed(db.delete('k'));
      load.isOn = false;
      await writing;
      assert.ok(ms >= msMin && ms < msMax, `${ms} ms`);
    }),
  );
}

stories('a delete with a context is ordered with the operations of a typed key', () =>
  besideOrderer(async ({ cluster, clients: [db, other] }) => {
    for (let round = 0; round < 20; round++) {
      await db.set('k', 'old');
      const { context } = await db.get('k');
      const saving = other.operate('k', [['set', 'new', 'xx']]);
      await cluster.sleep(round / 10);
      // Without a condition, the delete removes a save that comes first.
      await Promise.all([db.delete('k', { context, r: 1 }), saving]);
      assert.deepEqual((await db.get('k')).values, []);
    }
  }),
);

stories('a delete with R = 1 and W = 1 needs no second owner', () =>
  besideOrderer(async ({ cluster, clients: [db], orderer }) => {
    for (const host of [orderer, othersOf(cluster, 'k')[1]]) cluster.world.crash(host, 'kill');
    await cluster.sleep(3000);
    await db.delete('k', { r: 1, w: 1 });
    assert.deepEqual((await db.get('k', { r: 1 })).values, []);
  }),
);

stories('a delete with less than the usual R needs no more owners than its own R', async () => {
  const cluster = orderedCluster({ nodes: 3, prefixDefaults: [{ prefix: keyOfText('k'), r: 3 }] });
  const [near, far] = othersOf(cluster, 'k');
  const db = clientAt(cluster, near);
  await cluster.run(db.put('k', 'v', { w: 3 }));
  cluster.world.crash(far, 'kill');
  await cluster.run(cluster.sleep(3000).then(() => db.delete('k', { r: 2 })));
  assert.deepEqual((await cluster.run(db.get('k', { r: 2 }))).values, []);
});

// The kill comes at some moment of the delete's read or write.
for (const afterMs of [1, 3, 5]) {
  stories(`a delete waits for a second owner that is killed after ${afterMs} ms`, () =>
    besideOrderer(async ({ cluster, clients: [db], orderer }) => {
      const { world } = cluster;
      world.crash(othersOf(cluster, 'k')[1], 'kill');
      await cluster.sleep(3000);
      const restart = async () => {
        await cluster.sleep(afterMs);
        world.crash(orderer, 'kill');
        await cluster.sleep(500);
        world.start(orderer);
      };
      await Promise.all([db.delete('k'), restart()]);
      assert.deepEqual((await db.get('k')).values, []);
    }),
  );
}

stories('a delete that misses its quorum until its timeout tells who has it', () =>
  besideOrderer(async ({ cluster, orderer }) => {
    // A retry could end in a TIMEOUT, since its answer races with the deadline.
    const db = cluster.connect(orderer, { coordination: 'server', retriesMax: 0 });
    othersOf(cluster, 'k')[1].clock.pause(1000);
    const error = await db.delete('k', { w: 3, timeoutMs: 500 }).catch((thrown) => thrown);
    assert.deepEqual([error.code, error.outcome], ['QUORUM_NOT_MET', 'unknown']);
    assert.equal(error.details.acks.length, 2);
  }),
);

stories('a modify with a short timeout still has time to lose four races', () =>
  besideOrderer(async ({ clients: [db, rival] }) => {
    for (const key of ['a', 'b', 'c', 'd', 'e']) {
      let tries = 0;
      const change = async () => {
        if (++tries <= 4) await rival.set(key, `rival ${tries}`);
        return 'mine';
      };
      await db.modify(key, change, { timeoutMs: 300 });
      assert.deepEqual([tries, (await db.get(key)).text()], [5, 'mine']);
    }
  }),
);

stories('a delete succeeds although replicas take over a second to answer', () =>
  besideOrderer(async ({ cluster, clients: [db] }) => {
    cluster.world.network.faults.delayMs = [550, 551];
    await db.delete('k', { timeoutMs: 30_000 });
    assert.deepEqual((await db.get('k')).values, []);
  }),
);

stories('a last-write-wins delete has no condition, which a node would reject', () =>
  besideOrderer(async ({ clients: [db] }) => {
    await db.delete('k', { lastWriteWins: true });
    assert.deepEqual((await db.get('k')).values, []);
  }),
);

stories('an ifAbsent put from a slow clock is not hidden by the delete before it', () =>
  besideOrderer(async ({ clients: [db] }) => {
    await db.delete('k');
    await db.put('k', 'mine', { ifAbsent: true, writtenAtMs: db.nowMs() - 10_000 });
    assert.equal(await db.setIfAbsent('k', 'theirs'), false);
    assert.equal((await db.get('k', { lastWriteWins: true })).text(), 'mine');
  }),
);

for (const seed of [1, 2, 3]) {
  stories(
    `seed ${seed}: a refused claim takes no lock when its paused orderer resumes`,
    async () => {
      const cluster = orderedCluster({ seed, nodes: 3 });
      const [paused, ...others] = cluster.world.hosts;
      const clients = others.map((host) => clientAt(cluster, host));
      const keys = Array.from({ length: 90 }, (_, at) => `lock ${at}`);
      const work = async (key) => {
        const claims = clients.map((db) => db.put(key, 'taken', { ifAbsent: true }));
        const winner = (await Promise.allSettled(claims)).findIndex((it) => it.value !== undefined);
        await clients[winner].delete(key);
      };
      await cluster.run(Promise.all(clients.map((db) => db.get('connected'))));
      paused.clock.pause(700);
      await cluster.run(Promise.all([...keys.map(work), cluster.sleep(2000)]));
      const reads = await cluster.run(clients[0].getAll(keys, { r: 3 }));
      assert.deepEqual(
        keys.filter((_, at) => reads[at].state === 'found'),
        [],
      );
    },
  );

  stories(`seed ${seed}: a condition has one winner beside a broken link`, async () => {
    const cluster = orderedCluster({ seed, nodes: 3 });
    await cluster.run(breakLink(cluster));
    assertLinearizable(await raced(cluster, { ...CLAIMS, everyMs: 2, addresses: 'given' }, 300));
  });
}

const putLater = async (cluster, db, afterMs, options) => {
  await cluster.sleep(afterMs);
  await db.put('k', 'new', options);
};

stories("a delete that nobody awaits spares its client's next put", () =>
  besideOrderer(async ({ cluster, clients: [db] }) => {
    for (const afterMs of [1, 1.5, 2, 3]) {
      await Promise.all([db.delete('k'), putLater(cluster, db, afterMs)]);
      assert.deepEqual((await db.get('k')).texts(), ['new'], `${afterMs} ms`);
      await db.put('k', 'old', { context: (await db.get('k')).context, w: 3 });
    }
  }),
);

stories("a delete is not undone by its client's renewal", () =>
  besideOrderer(async ({ cluster, clients: [db] }) => {
    for (const afterMs of [0, 0.5, 1, 1.5, 2]) {
      const { context } = await db.put('k', 'old', { context: (await db.get('k')).context, w: 3 });
      const renewal = putLater(cluster, db, afterMs, { context, ifContext: true });
      await Promise.all([db.delete('k'), renewal.catch(() => {})]);
      assert.deepEqual((await db.get('k')).texts(), [], `${afterMs} ms`);
    }
  }),
);

stories.run();
