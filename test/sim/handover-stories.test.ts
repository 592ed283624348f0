/** A join or leave hands each partition's ordering from one node to the next (RULES D9). */
import * as assert from 'node:assert/strict';
import { mock } from 'node:test';
import { Handovers } from '../../src/node/requests/ordering/handovers.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import {
  CLAIMS,
  EVENTS,
  assertLinearizable,
  failuresIn,
  jitter,
  killMember,
  membersOf,
  orderedCluster,
  startRaces,
} from './ordered-calls.ts';

const stories = suite('handovers in a join or leave');

/** So dense that each change of a first owner meets a race. */
const COUNTERS = { keys: 32, everyMs: 1, kinds: [['INCR']] };
const SEEDS = [1, 2, 3, 4];
const JITTER = { fault: jitter, partitions: 16 };

/** The first node hears its peers only every 100 ms, so it learns of a new ring late. */
const lag = ({ world: { network, hosts, clock } }) => {
  const [late, ...peers] = hosts;
  const hold = () => {
    for (const { name } of peers) network.clog(name, late.name);
    clock.schedule(deliver, 95);
  };
  const deliver = () => {
    for (const { name } of peers) network.unclog(name, late.name);
    clock.schedule(hold, 5);
  };
  hold();
};
const LAG = { fault: lag, partitions: 16 };

/** Returns the calls that raced during `event`, and how many handovers were asked for. */
const during = async (
  event,
  how,
  { founders = 4, before = () => {}, fault = () => {}, ...options } = {},
) => {
  const cluster = orderedCluster({ nodes: founders + 1, founders, partitions: 8, ...options });
  const { world } = cluster;
  let asks = 0;
  world.observe(({ type, frame }) => {
    if (type === 'frame') asks += decodePeerFrame(frame).filter(isAsk).length;
  });
  const story = async () => {
    await before(cluster);
    const races = startRaces(cluster, how);
    await cluster.sleep(30);
    const host = membersOf(world).at(-1);
    await fault(cluster);
    await Promise.race([EVENTS[event](cluster, host), cluster.sleep(1500)]);
    return races.stop();
  };
  const calls = await cluster.run(story());
  await cluster.run(cluster.sleep(300));
  return { calls, asks, outcomes: outcomesIn(world) };
};

const outcomesIn = ({ hosts }) => {
  const sums = {};
  for (const { name, values } of hosts.flatMap(({ node }) => node?.metrics() ?? [])) {
    if (name !== 'coterie_handovers_total') continue;
    for (const { labels, value } of values)
      sums[labels.outcome] = (sums[labels.outcome] ?? 0) + value;
  }
  return sums;
};

const isAsk = ({ type }) => type === 'handover.ask';

const withoutHandovers = async (run) => {
  for (const name of ['ringChanged', 'successorFor'])
    mock.method(Handovers.prototype, name, () => {});
  return run().finally(() => mock.reset());
};

const HASTY = { everyMs: 5, options: { timeoutMs: 100 } };

const bystander = (strike) => ({
  founders: 5,
  fault: (cluster) => {
    strike(cluster.world, cluster.world.hosts[3]);
    return cluster.sleep(100);
  },
});

const HARMLESS = {
  'twelve nodes': { founders: 12, partitions: 32 },
  'a dead bystander': bystander((world, host) => world.crash(host, 'kill')),
};

/** These fail some calls with such a timeout in any case. */
const HARMFUL = {
  'a disk of 150 ms': { fault: ({ world }) => (world.hosts[1].disk.faults.commitMs = [150, 150]) },
  'a frozen bystander': bystander((_, { clock }) => clock.pause(60_000)),
};

for (const event of ['join', 'leave']) {
  for (const seed of SEEDS) {
    stories(`seed ${seed}: INCR returns no number twice in a ${event}`, async () => {
      const { calls, asks, outcomes } = await during(event, COUNTERS, { seed, ...JITTER });
      assertLinearizable(calls);
      assert.ok(asks > 0);
      assert.deepEqual(outcomes, { confirmed: asks, timed_out: 0, abandoned: 0 });
    });

    stories(`seed ${seed}: nor in a ${event} beside a dead member`, async () => {
      const setting = { seed, founders: 5, before: killMember, ...JITTER };
      assertLinearizable((await during(event, COUNTERS, setting)).calls);
    });
  }

  stories(`a condition has one winner in a ${event}`, async () => {
    assertLinearizable((await during(event, { ...CLAIMS, everyMs: 1 }, JITTER)).calls);
  });

  for (const [name, setting] of Object.entries(HARMLESS)) {
    stories(`with timeouts of 100 ms and ${name}, no call fails in a ${event}`, async () => {
      assert.deepEqual(failuresIn((await during(event, HASTY, setting)).calls), []);
    });
  }

  for (const [name, setting] of Object.entries(HARMFUL)) {
    stories(`with timeouts of 100 ms and ${name}, a ${event} fails no more calls`, async () => {
      // Runs with and without handovers take different courses, so one seed proves nothing.
      const failures = async () => {
        let sum = 0;
        for (const seed of SEEDS)
          sum += failuresIn((await during(event, HASTY, { seed, ...setting })).calls).length;
        return sum;
      };
      const [now, without] = [await failures(), await withoutHandovers(failures)];
      // Beside the slow disk, a seed fails between 0 and 7 of its 900 calls either way.
      assert.ok(now <= 1.1 * without + SEEDS.length, `${now} against ${without}`);
    });
  }
}

stories('a write that is sent by the previous ring is passed on', async () => {
  const how = { ...COUNTERS, everyMs: 2, coordination: 'server' };
  assertLinearizable((await during('leave', how, LAG)).calls);
});

stories('a condition waits for a previous orderer that learns of the join late', async () => {
  const how = { ...CLAIMS, everyMs: 2, coordination: 'server' };
  assertLinearizable((await during('join', how, LAG)).calls);
});

stories('nodes that restarted while a member was dead still hand over', async () => {
  const fault = async (cluster) => {
    const [dead, ...others] = membersOf(cluster.world);
    cluster.world.crash(dead, 'kill');
    for (const host of others) {
      await new Promise((stopped) => cluster.world.stop(host, stopped));
      cluster.world.start(host);
      await cluster.sleep(5000);
    }
  };
  const { asks } = await during('leave', { everyMs: 500 }, { founders: 5, fault });
  assert.ok(asks > 0);
});

stories('a handover that is not confirmed in time is counted', async () => {
  const fault = ({ world }) => (world.network.faults.delayMs = [120, 121]);
  const { outcomes } = await during('join', { everyMs: 500 }, { fault });
  assert.ok(outcomes.timed_out > 0 && outcomes.confirmed === 0, JSON.stringify(outcomes));
});

// In these runs the joiner becomes an owner before the next tick of the failure detectors.
for (const delayMs of [100, 150, 200]) {
  stories(`INCR returns no number twice in a join that is quick after ${delayMs} ms`, async () => {
    const before = (cluster) => killMember(cluster).then(() => cluster.sleep(delayMs));
    assertLinearizable((await during('join', COUNTERS, { seed: 3, before, ...JITTER })).calls);
  });
}

stories.run();
