/**
 * In a healthy site, conditional puts, operations that write, and `delete` are linearizable, also
 * while an operator restarts a node, has one step aside, or lets one join or leave (RULES T11, D9).
 * TEST_SEED sets the first seed, and TEST_SEEDS how many are run.
 */
import { pick, randomStream } from '../../src/sim/runtime/random.ts';
import { suite } from '../suite.ts';
import {
  EVENTS,
  assertLinearizable,
  membersOf,
  orderedCluster,
  startRaces,
} from './ordered-calls.ts';

const seeds = suite('ordered calls in a healthy site');

const run = async (seed) => {
  const random = randomStream(seed, 'events');
  const founders = 3 + random.integer(3);
  const cluster = orderedCluster({ seed, nodes: founders + 1, founders });
  const story = async () => {
    const races = startRaces(cluster);
    const left = ['restart', 'step aside', 'join'];
    const shuffled = [3, 2, 1].flatMap((count) => left.splice(random.integer(count), 1));
    // A site keeps three members.
    for (const name of [...shuffled, 'leave']) {
      await cluster.sleep(300);
      const host = pick(random, membersOf(cluster.world));
      cluster.world.say(`event: ${name} at ${host.id}`);
      await EVENTS[name](cluster, host, random);
    }
    return races.stop();
  };
  assertLinearizable(await cluster.run(story()));
};

const first = Number(process.env.TEST_SEED ?? 1);
for (let seed = first; seed < first + Number(process.env.TEST_SEEDS ?? 6); seed++)
  seeds(`seed ${seed} is linearizable`, () => run(seed));

seeds.run();
