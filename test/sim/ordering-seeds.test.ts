/**
 * In a healthy site, conditional puts, operations that write, and `delete` are linearizable, also
 * while an operator restarts a node, has one step aside, or lets one join or leave (RULES T11, D9).
 * That holds beside a dead member or a broken link too, once the nodes have noticed it.
 * TEST_SEED sets the first seed, and TEST_SEEDS how many are run.
 */
import { pick, randomStream } from '../../src/sim/runtime/random.ts';
import { suite } from '../suite.ts';
import {
  EVENTS,
  assertLinearizable,
  breakLink,
  jitter,
  killMember,
  membersOf,
  orderedCluster,
  startRaces,
} from './ordered-calls.ts';

const seeds = suite('ordered calls in a healthy site');

const LASTING_FAULTS = [undefined, killMember, undefined, breakLink];

const run = async (seed) => {
  const random = randomStream(seed, 'events');
  const fault = LASTING_FAULTS[seed % LASTING_FAULTS.length];
  const founders = fault === killMember ? 5 : 3 + random.integer(3);
  const cluster = orderedCluster({ seed, nodes: founders + 1, founders });
  const happen = async (name) => {
    await cluster.sleep(300);
    const host = pick(random, membersOf(cluster.world));
    cluster.world.say(`event: ${name} at ${host.id}`);
    await EVENTS[name](cluster, host, random);
  };
  const story = async () => {
    if (seed % 3 === 0) jitter(cluster);
    await fault?.(cluster);
    // A client would otherwise leave the node that is aside for the broken link.
    const races = startRaces(cluster, fault === breakLink ? { addresses: 'given' } : {});
    if (fault === undefined) {
      const left = ['restart', 'step aside', 'join'];
      const shuffled = [3, 2, 1].flatMap((count) => left.splice(random.integer(count), 1));
      // A site keeps three members.
      for (const name of [...shuffled, 'leave']) await happen(name);
    } else {
      // Beside such a fault, rebalancing does not end.
      const name = pick(random, founders > 3 ? ['join', 'leave'] : ['join']);
      await Promise.race([happen(name), cluster.sleep(3000)]);
    }
    return races.stop();
  };
  assertLinearizable(await cluster.run(story()));
};

const first = Number(process.env.TEST_SEED ?? 1);
for (let seed = first; seed < first + Number(process.env.TEST_SEEDS ?? 12); seed++)
  seeds(`seed ${seed} is linearizable`, () => run(seed));

seeds.run();
