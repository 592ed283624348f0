/** Who should step aside (RULES D5). */
import * as assert from 'node:assert/strict';
import { brokenLinkOf, prevails, slownessOf } from '../../../src/core/ring/aside.ts';
import { suite } from '../../suite.ts';

const aside = suite('the judgement of slowness');

const LIMITS = { factor: 5, atLeastMs: 20, peersMin: 2 };
const figures = (changed) => ({ process: 1, disk: 2, network: 1, cpuPercent: 10, ...changed });

for (const [name, own, peers, cause] of [
  ['a slow disk', { disk: 80 }, [{}, {}], 'disk'],
  ['a slow network', { network: 100 }, [{}, {}], 'network'],
  ['pauses, which delay the rest too', { process: 64, disk: 80 }, [{}, {}], 'process'],
  ['a delay that nobody feels', { disk: 19 }, [{}, {}], undefined],
  ['a second slow node', { disk: 200 }, [{}, { disk: 50 }], undefined],
  ['only one peer', { disk: 200 }, [{}], undefined],
  ['overload', { process: 90, disk: 99, cpuPercent: 80 }, [{ cpuPercent: 70 }, {}], undefined],
  ['a hot key under a quota', { process: 50, cpuPercent: 30 }, [{}, {}], undefined],
  ['a quota at equal work', { process: 50, cpuPercent: 30 }, [{ cpuPercent: 28 }, {}], 'process'],
  ['a slow disk of a busy node', { process: 25, disk: 200, cpuPercent: 80 }, [{}, {}], 'disk'],
]) {
  aside(`${name}: ${cause ?? 'it stays'}`, () =>
    assert.equal(slownessOf(figures(own), peers.map(figures), LIMITS)?.cause, cause),
  );
}

aside('exactly one end of a broken link yields, if both miss each other', () => {
  const yielding = (a, b) => {
    const ends = {
      a: { misses: ['b'], isAside: false, ...a },
      b: { misses: ['a'], isAside: false, ...b },
    };
    return ['a', 'b'].filter((node) => brokenLinkOf(node, (each) => ends[each])?.yields);
  };
  assert.deepEqual(yielding({}, {}), ['b']);
  assert.deepEqual(yielding({ misses: ['c', 'b'] }, {}), ['a']);
  assert.deepEqual(yielding({ isAside: true }, { misses: ['a', 'c'] }), ['a']);
  assert.deepEqual(yielding({}, { misses: [] }), []);
});

aside('of two nodes that are aside, exactly one stays so', () => {
  for (const [a, b, stays] of [
    ['disk', 'process', 'b'],
    ['link', 'disk', 'a'],
    ['operator', 'disk', 'a'],
    ['link', 'operator', 'a'],
  ]) {
    assert.equal(prevails('a', { cause: a }, 'b', { cause: b }), stays === 'a');
    assert.equal(prevails('b', { cause: b }, 'a', { cause: a }), stays === 'b');
  }
});

aside.run();
