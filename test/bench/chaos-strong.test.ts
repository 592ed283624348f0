/** The strong clients of a chaos run, against a store in memory that keeps its promises or breaks one. */
import * as assert from 'node:assert/strict';
import { StrongWorkload } from '../../bench/chaos/strong-workload.ts';
import { CoterieError } from '../../src/client/index.ts';
import { randomStream } from '../../src/sim/runtime/random.ts';
import { suite } from '../suite.ts';

const test = suite('the strong keys of a chaos run');

/** Every tenth write is applied and then fails with `outcome`. */
const run = async (outcome: 'unknown' | 'refused') => {
  const held = new Map();
  const end = new AbortController();
  let version = 0;
  const client = {
    get: async (key) => {
      const value = held.get(key);
      return { values: value === undefined ? [] : [String(value)], context: value };
    },
    put: async (key, value, { ifAbsent, ifContext, context } = {}) => {
      if ((ifAbsent || ifContext) && held.get(key) !== context)
        throw new CoterieError('CONDITION_NOT_MET', 'changed');
      held.set(key, value);
      if (++version === 400) end.abort();
      if (version % 10 === 0) throw new CoterieError('TIMEOUT', 'no answer', { outcome });
      return { version };
    },
    delete: (key) => client.put(key, undefined),
    increment: (key) => {
      const total = (held.get(key) ?? 0) + 1;
      return client.put(key, total).then(() => total);
    },
  };
  const random = randomStream(1, 'chaos');
  const workload = new StrongWorkload(['s:'], () => random.fraction());
  await Promise.all(Array.from({ length: 16 }, () => workload.run(client, 's:', end.signal)));
  return { workload, client, held };
};

test('a sound store passes, until it loses a key that is no longer in use', async () => {
  const { workload, client, held } = await run('unknown');
  await workload.readAll(client);
  assert.deepEqual(workload.violations(), []);
  assert.ok(workload.report.keys >= 10);
  held.delete('s:counter2');
  await workload.readAll(client);
  assert.match(
    workload.violations().join(),
    /^s:counter2 is not linearizable: .*(\n {2}\{.* ms)+$/,
  );
});

test('a write that was refused must not show', async () => {
  const { workload } = await run('refused');
  assert.match(workload.violations().join(), /is not linearizable/);
});

test.run();
