import * as assert from 'node:assert/strict';
import { ENTRY_STEPS, settled, whole } from '../../src/core/base/slices.ts';
import { COMMANDS } from '../../src/core/datatypes/commands/table.ts';
import { Draft } from '../../src/core/datatypes/draft.ts';
import { NO_LIMITS } from '../../src/core/datatypes/limits.ts';
import { bytesIn, resultOf } from '../../src/core/datatypes/results.ts';
import { bytesOf, extraBytesOf, stepsBoundOf } from '../../src/redis/requests/command-costs.ts';
import { lineOf } from '../../src/sim/runner/table-commands.ts';
import { commandIn } from '../../src/sim/runner/typed-requests.ts';
import { randomStream } from '../../src/sim/runtime/random.ts';
import { oneKey } from '../core/datatypes/commands/one-key.ts';
import { suite } from '../suite.ts';

const test = suite('the costs of commands');

test('no command of the table costs more on a large key than its sender expects', () => {
  const random = randomStream(1, 'costs');
  const names = Array.from({ length: 2000 }, (_, at) => at);
  const pairs = names.flatMap((name) => [name, name]);
  const fills = { set: ['1'.repeat(500_000)], sadd: names, rpush: names, hset: pairs, zadd: pairs };
  const id = '0'.repeat(16);
  for (const [fill, args] of Object.entries(fills)) {
    const key = oneKey();
    key.run(fill, ...args);
    for (const [name, spec] of COMMANDS) {
      const command = commandIn(lineOf(name, random, 5000));
      if (stepsBoundOf(command) === Infinity) continue;
      const draft = new Draft(key.state, { nowMs: 1, id, writer: id, mark: '', limits: NO_LIMITS });
      const count = () => (['none', 'string'].includes(draft.type) ? 0 : draft.count(draft.type));
      const before = count();
      const result = resultOf(() => whole(settled(spec.run(draft, command.args, { random }))));
      const removal = ENTRY_STEPS * Math.max(0, before - count());
      assert.ok(draft.takeSteps() <= stepsBoundOf(command) + removal, `the steps of ${name}`);
      const bytesMax = 2 * (bytesOf([command]) + extraBytesOf(command));
      assert.ok(bytesIn(result) <= bytesMax, `the reply of ${name}`);
    }
  }
});

test.run();
