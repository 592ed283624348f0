/** Leases, through real clients of a simulated cluster. */
import * as assert from 'node:assert/strict';
import { suite } from '../../suite.ts';
import { loseAnswer, simulatedStrong } from '../simulated.ts';

const leases = suite('leases');
const story = (name, tell) => leases(name, () => simulatedStrong(tell));

const KEY = 's:lock';
const ttlMs = 2000;
const failure = (code, details = {}) => ({ type: 'failed', code, message: 'no', details });

story('holders take turns, each with a greater token', async ({ connect, after }) => {
  const tokens = [];
  let holders = 0;
  const work = async (_, i) => {
    const lease = await connect(i % 3).client.lease(KEY, { ttlMs });
    tokens.push(lease.token);
    assert.equal(++holders, 1);
    await after(i === 0 ? 3 * ttlMs : 20);
    holders -= 1;
    assert.equal(lease.signal.aborted, false);
    await lease[Symbol.asyncDispose]();
    assert.equal(lease.signal.reason.code, 'CANCELLED');
    assert.equal(await lease.release(), true);
  };
  await Promise.all(Array.from({ length: 9 }, work));
  assert.ok(
    tokens.every((token, i) => token > (tokens[i - 1] ?? 0)),
    String(tokens),
  );
});

story(
  'a holder that is cut off is told first, even if its clock is behind',
  async ({ world, connect }) => {
    const { client, link } = connect(0, -1500);
    const first = await client.lease(KEY, { ttlMs });
    const { send } = link;
    link.send = () => undefined;
    let toldAtMs = Infinity;
    first.signal.addEventListener('abort', () => (toldAtMs = world.clock.nowMs));
    const second = await connect(1).client.lease(KEY, { ttlMs });
    assert.ok(world.clock.nowMs - toldAtMs >= ttlMs / 4);
    assert.equal(first.signal.reason.code, 'TIMEOUT');
    assert.ok(second.token > first.token);
    link.send = send;
    assert.deepEqual([await first.release(), await second.release()], [false, true]);
  },
);

/** The machine of a client has slept for `ms`: only its wall clock has gone on. */
const wakeAfter = (clock, ms) => {
  const wallMs = clock.wallMs.bind(clock);
  clock.wallMs = () => wallMs() + ms;
};

story('a holder that has slept too long is told as it wakes', async ({ connect, after }) => {
  const { client, clock } = connect(0);
  const asked = await client.lease('s:asked', { ttlMs: 60_000 });
  const { signal } = await client.lease('s:listening', { ttlMs: 60_000 });
  wakeAfter(clock, 50_000);
  assert.equal(asked.signal.aborted, true);
  await after(250);
  assert.equal(signal.reason.code, 'TIMEOUT');
  assert.ok(signal.reason.details.lateMs >= 5000);
});

story('a holder that has slept briefly renews at once', async ({ connect, after }) => {
  const { client, clock, puts } = connect(0);
  const { signal } = await client.lease(KEY, { ttlMs: 60_000 });
  wakeAfter(clock, 40_000);
  await after(1000);
  assert.equal(puts.length, 2);
  await after(20_000);
  assert.equal(signal.aborted, false);
});

story('a grant that arrives after a sleep is not trusted', async ({ connect }) => {
  const { client, clock, link } = connect(0);
  const { send } = link;
  link.send = (request, reply) =>
    send(request, (answer) => {
      if (request.type === 'put') wakeAfter(clock, ttlMs);
      reply(answer);
    });
  await assert.rejects(client.lease(KEY, { ttlMs, timeoutMs: 0 }), /used up its ttlMs/);
});

story('a wall clock that is set back does not prolong a lease', async ({ connect, after }) => {
  const { client, clock, link } = connect(0);
  const { signal } = await client.lease(KEY, { ttlMs });
  link.send = () => undefined;
  wakeAfter(clock, -60_000);
  await after(ttlMs * 0.75);
  assert.equal(signal.aborted, true);
});

story(
  'a lease outlasts a renewal of unknown outcome, and the loss of its proposer',
  async ({ world, connect, after }) => {
    const [proposer, other] = world.hosts[0].node.ringView
      .ownersOf(KEY)
      .map((id) => world.hostOf(id));
    const { client, link } = connect(world.hosts.indexOf(other));
    const lease = await client.lease(KEY, { ttlMs: 5000 });
    loseAnswer(link, 'put', 'RETRY_TOO_OLD');
    await after(5000);
    world.crash(proposer);
    await after(10_000);
    assert.deepEqual([lease.signal.aborted, await lease.release()], [false, true]);
  },
);

story(
  'the signal aborts if the key is deleted, or the client closes',
  async ({ connect, after }) => {
    const { client } = connect(0);
    const deleted = await client.lease(KEY, { ttlMs });
    await client.delete(KEY);
    await after(ttlMs / 2);
    assert.equal(deleted.signal.reason.code, 'CONDITION_NOT_MET');
    const held = await client.lease(KEY, { ttlMs });
    const waiting = assert.rejects(client.lease(KEY, { ttlMs }), { code: 'CANCELLED' });
    await client.close();
    assert.equal(held.signal.reason.message, 'the client was closed');
    await waiting;
  },
);

story(
  'a lease that is granted while its client closes is not handed out as held',
  async ({ connect }) => {
    const { client } = connect(0);
    const [taken] = await Promise.all([client.lease(KEY, { ttlMs }), client.close()]);
    assert.equal(taken.signal.aborted, true);
  },
);

story('a wait ends with its timeoutMs or its signal', async ({ connect, after }) => {
  const { client } = connect(0);
  await client.lease(KEY, { ttlMs, timeoutMs: 0 });
  const held = { code: 'TIMEOUT', details: { outcome: 'refused', held: true } };
  for (const timeoutMs of [0, 7000])
    await assert.rejects(client.lease(KEY, { ttlMs, timeoutMs }), held);
  const controller = new AbortController();
  void after(500).then(() => controller.abort());
  await assert.rejects(client.lease(KEY, { ttlMs, signal: controller.signal }), {
    code: 'CANCELLED',
    outcome: 'refused',
  });
});

story('a grant that comes too late to be trusted is an error', async ({ connect, after }) => {
  const { client, link } = connect(0);
  const { send } = link;
  link.send = (request, reply) => send(request, (answer) => after(400).then(() => reply(answer)));
  await assert.rejects(client.lease(KEY, { ttlMs: 500 }), /used up its ttlMs/);
});

story('one grant that comes too late is taken again', async ({ connect, after }) => {
  const { client, link } = connect(0);
  const { send } = link;
  link.send = (request, reply) => {
    if (request.type !== 'put') return send(request, reply);
    link.send = send;
    send(request, (answer) => after(400).then(() => reply(answer)));
  };
  assert.equal(await (await client.lease(KEY, { ttlMs: 500 })).release(), true);
});

story(
  'a wait outlasts errors that may pass, until its deadline',
  async ({ world, connect, after }) => {
    const { client, link } = connect(0, 0, { timeoutMs: 200 });
    const { send } = link;
    for (const code of ['TIMEOUT', 'UNREACHABLE', 'GOING_AWAY', 'QUORUM_NOT_MET']) {
      link.send = (_, reply) => reply(failure(code));
      const deadlineMs = world.clock.nowMs + 1000;
      await assert.rejects(client.lease(KEY, { ttlMs, timeoutMs: 1000 }), { code });
      assert.ok(world.clock.nowMs >= deadlineMs, code);
      void after(1000).then(() => (link.send = send));
      assert.equal(await (await client.lease(KEY, { ttlMs })).release(), true);
    }
    link.send = (_, reply) => reply(failure('QUORUM_NOT_MET', { strong: true }));
    void after(1000).then(() => (link.send = send));
    assert.equal(await (await client.lease(KEY, { ttlMs, timeoutMs: 5000 })).release(), true);
    for (const final of [failure('FORBIDDEN'), failure('GOING_AWAY', { retryable: false })]) {
      link.send = (_, reply) => reply(final);
      await assert.rejects(client.lease(KEY, { ttlMs }), { code: final.code });
    }
  },
);

story('a waiter takes over its own write of unknown outcome', async ({ world, connect }) => {
  const { client, link } = connect(0, 0, { retriesMax: 0 });
  for (const code of ['TIMEOUT', 'RETRY_TOO_OLD']) {
    loseAnswer(link, 'put', code);
    const expiryMs = world.clock.nowMs + 20_000;
    const lease = await client.lease(KEY, { ttlMs: 20_000 });
    assert.ok(world.clock.nowMs < expiryMs);
    assert.equal(await lease.release(), true);
  }
});

for (const end of ['release', 'expiry']) {
  story(
    `an idle waiter rarely reads, and wakes at the ${end}`,
    async ({ world, connect, after }) => {
      const holder = connect(0).client;
      await holder.put(KEY, 'another', { ttlMs: end === 'expiry' ? 5000 : Infinity });
      const { client, link } = connect(1);
      const { send } = link;
      let gets = 0;
      link.send = (request, reply) => {
        if (request.type === 'get') gets += 1;
        send(request, reply);
      };
      const waiting = client.lease(KEY, { ttlMs });
      await after(5000);
      assert.ok(gets < 4, `${gets} gets`);
      if (end === 'release') await holder.delete(KEY);
      assert.ok(await Promise.race([waiting, after(300)]), 'the watch has woken it');
      assert.equal(world.hosts[1].node.status().watches.open, 0);
    },
  );
}

story('a waiter gets the lock even if its watch lags or is refused', async ({ connect, after }) => {
  const silent = { next: () => undefined, cancel: () => undefined };
  for (const spoil of [
    (first) => ({ ...first, watch: silent }),
    () => failure('TOO_MANY_WATCHES'),
  ]) {
    const held = await connect(0).client.lease(KEY, { ttlMs });
    const { client, link } = connect(1);
    const { send } = link;
    link.send = (request, reply) =>
      send(request, (answer) => reply(request.type === 'watch' ? spoil(answer) : answer));
    void after(1000).then(() => held.release());
    assert.equal(await (await client.lease(KEY, { ttlMs })).release(), true);
  }
});

story('a plain key and wrong options are refused, with nothing written', async ({ connect }) => {
  const { client, puts } = connect(0);
  await assert.rejects(client.lease('plain', { ttlMs }), /needs a strong key/);
  const wrong = [
    undefined,
    {},
    { ttlMs: 10 },
    { ttlMs: '5s' },
    { ttlMs: Infinity },
    { ttlMs, w: 1 },
  ];
  for (const options of wrong)
    await assert.rejects(client.lease(KEY, options), { code: 'BAD_ARGUMENT' });
  assert.deepEqual(puts, []);
});

story(
  '100 waiters in two clients take turns in order, for a few requests each',
  async ({ world, connect }) => {
    let requests = 0;
    const clients = [connect(0), connect(1)].map(({ client, link }) => {
      const { send } = link;
      link.send = (request, reply) => {
        requests += 1;
        send(request, reply);
      };
      return client;
    });
    const turns = [];
    let token = 0;
    const work = async (_, i) => {
      const lease = await clients[i % 2].lease(KEY, { ttlMs });
      assert.ok(lease.token > token);
      token = lease.token;
      turns.push(i);
      assert.equal(await lease.release(), true);
    };
    await Promise.all(Array.from({ length: 100 }, work));
    assert.ok(requests < 550, `${requests} requests`);
    for (const at of [0, 1]) {
      const own = turns.filter((i) => i % 2 === at);
      assert.deepEqual(
        own,
        own.toSorted((a, b) => a - b),
      );
      assert.equal(world.hosts[at].node.status().watches.open, 0);
    }
  },
);

story('a client whose queue never empties leaves turns to another', async ({ connect, after }) => {
  const [busy, other] = [connect(0).client, connect(1).client];
  const turns = { busy: 0, other: 0 };
  const work = async (client, name) => {
    while (turns.other < 10 && turns.busy < 200) {
      const lease = await client.lease(KEY, { ttlMs });
      turns[name] += 1;
      await after(20);
      await lease.release();
      await after(100);
    }
  };
  await Promise.all([
    ...Array.from({ length: 30 }, () => work(busy, 'busy')),
    work(other, 'other'),
  ]);
  assert.equal(turns.other, 10);
});

story('a queued waiter keeps its timeout and its signal', async ({ world, connect, after }) => {
  const { client } = connect(0);
  const held = await client.lease(KEY, { ttlMs });
  const startMs = world.clock.nowMs;
  const abortedIn = (ms) => {
    const controller = new AbortController();
    void after(ms).then(() => controller.abort());
    return { signal: controller.signal };
  };
  const ends = [abortedIn(3000), { timeoutMs: 2000 }, abortedIn(1000), { timeoutMs: 0 }].map(
    (more) =>
      client
        .lease(KEY, { ttlMs, ...more })
        .catch(({ code, details }) => [
          code,
          details.held,
          Math.round((world.clock.nowMs - startMs) / 100),
        ]),
  );
  const last = client.lease(KEY, { ttlMs });
  assert.deepEqual(await Promise.all(ends), [
    ['CANCELLED', undefined, 30],
    ['TIMEOUT', true, 20],
    ['CANCELLED', undefined, 10],
    ['TIMEOUT', true, 0],
  ]);
  await held.release();
  assert.ok(await Promise.race([last, after(300)]));
});

story('a lost lease advances the queue, though nobody releases it', async ({ connect, after }) => {
  const { client, clock } = connect(0);
  const [deleted, expired, last] = [60_000, ttlMs, ttlMs].map((ms) =>
    client.lease(KEY, { ttlMs: ms }),
  );
  await deleted;
  await connect(1).client.delete(KEY);
  assert.ok(await Promise.race([expired, after(300)]));
  wakeAfter(clock, ttlMs);
  assert.ok(await Promise.race([last, after(ttlMs + 500)]));
});

for (const code of ['QUORUM_NOT_MET', 'FORBIDDEN', 'CANCELLED']) {
  story(`queued waiters fail together with ${code}`, async ({ connect, after }) => {
    const { client, link } = connect(0, 0, { retriesMax: 0 });
    link.send = (_, reply) =>
      after(50).then(() => reply(failure(code, { strong: code === 'QUORUM_NOT_MET' })));
    // With a deadline, the first outlasts a missing majority.
    client.lease(KEY, { ttlMs, timeoutMs: 60_000 }).catch(() => undefined);
    const ends = Array.from({ length: 100 }, () =>
      assert.rejects(client.lease(KEY, { ttlMs }), { code }),
    );
    if (code === 'CANCELLED') await client.close('now');
    assert.ok(await Promise.race([Promise.all(ends), after(500)]));
  });
}

leases.run();
