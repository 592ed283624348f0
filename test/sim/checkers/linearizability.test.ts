/** The checker of strong keys: against brute force, and on histories that it must reject. */
import * as assert from 'node:assert/strict';
import {
  REGISTER,
  expiryOf,
  whyNotLinearizable,
} from '../../../src/sim/checkers/register-model.ts';
import { randomStream } from '../../../src/sim/runtime/random.ts';
import { suite } from '../../suite.ts';
import { clusterOf } from '../cluster.ts';

const checker = suite('the linearizability checker');

const timed = (startedMs, endedMs, type, value, more = {}) => ({
  operation: { type, value, ...more },
  startedMs,
  endedMs,
});
const ABSENT = { onlyIf: { value: undefined } };

/** Tries every order, with and without each unknown operation. */
const bruteForce = (left, state = REGISTER.initial) =>
  left.every(({ endedMs }) => endedMs === Infinity) ||
  left.some((next, at) => {
    if (left.some(({ endedMs }) => endedMs < next.startedMs)) return false;
    const after = REGISTER.step(state, next.operation);
    return after !== undefined && bruteForce(left.toSpliced(at, 1), after);
  });

checker('it agrees with brute force on small random histories', () => {
  const random = randomStream(1, 'histories');
  const pick = (...items) => items[random.integer(items.length)];
  const value = () => pick(undefined, '1', '2');
  const verdicts = { true: 0, false: 0 };
  for (let run = 0; run < 10_000; run++) {
    const history = Array.from({ length: 2 + random.integer(6) }, () => {
      const startedMs = random.integer(10);
      const endedMs = pick(startedMs + random.integer(5), startedMs + 1, Infinity);
      const version = pick(undefined, undefined, 1 + random.integer(3));
      const operation = pick(
        { type: 'read', value: value(), version },
        { type: 'write', value: value(), version },
        { type: 'write', value: value(), onlyIf: { value: value() } },
        { type: 'unmet', value: value() },
        { type: 'increment', result: pick(undefined, undefined, 2, 3) },
      );
      return { operation, startedMs, endedMs };
    });
    const expected = bruteForce(history);
    verdicts[expected] += 1;
    assert.equal(whyNotLinearizable(history) === undefined, expected, JSON.stringify(history));
  }
  assert.ok(verdicts.true > 2000 && verdicts.false > 2000, JSON.stringify(verdicts));
});

const REJECTED = {
  'a stale read': [timed(0, 1, 'write', 'a'), timed(2, 3, 'write', 'b'), timed(4, 5, 'read', 'a')],
  'an unknown write that shows and goes': [
    timed(0, Infinity, 'write', 'a'),
    timed(1, 2, 'read', 'a'),
    timed(3, 4, 'read', undefined),
  ],
  'an increment that counts twice': [timed(0, Infinity, 'increment'), timed(1, 2, 'read', '2')],
  'a refusal without a reason': [timed(0, 1, 'write', 'a'), timed(2, 3, 'unmet', 'a')],
  'a version that is given out again': [
    timed(0, 1, 'write', 'a', { version: 1 }),
    timed(2, 3, 'write', undefined),
    timed(4, 5, 'write', 'b', { version: 1 }),
  ],
  'an early expiry': [timed(0, 1, 'write', 'a'), expiryOf('a', 9), timed(2, 3, 'read', undefined)],
};

for (const [what, history] of Object.entries(REJECTED)) {
  checker(`it rejects ${what}`, () => {
    assert.equal(whyNotLinearizable(history.slice(0, -1)), undefined);
    assert.match(whyNotLinearizable(history), /no order explains/);
  });
}

checker('it rejects what the conditional puts of plain keys do under a cut', () => {
  const { world, put } = clusterOf({ seed: 1, nodes: 4, n: 4 });
  for (const a of world.hosts.slice(0, 2)) {
    for (const b of world.hosts.slice(2)) {
      world.network.cut(a.name, b.name);
      world.network.cut(b.name, a.name);
    }
  }
  const history = [0, 2].map((at) => {
    const startedMs = world.clock.nowMs;
    assert.equal(put(at, `by ${at}`, { onlyIf: 'absent' }).type, 'applied');
    return timed(startedMs, world.clock.nowMs, 'write', `by ${at}`, ABSENT);
  });
  assert.match(whyNotLinearizable(history), /no order explains/);
});

checker.run();
