/** Whom a node keeps links to. */
import * as assert from 'node:assert/strict';
import { neighboursOf } from '../../../src/core/ring/neighbours.ts';
import { suite } from '../../suite.ts';

const neighbours = suite('the neighbours of a node');

const circleOf = (size) => Array.from({ length: size }, (_, i) => `n${i}`).sort();
const nobody = () => false;

neighbours('in a cluster of up to eleven they are all other nodes', () => {
  for (let size = 1; size <= 11; size++) {
    const all = circleOf(size);
    for (const self of all) {
      const others = all.filter((node) => node !== self);
      assert.deepEqual([...neighboursOf(self, all, 10, nobody)].sort(), others);
    }
  }
});

neighbours('among 300 they are ten, mutual, and lead to everybody in six steps', () => {
  const all = circleOf(300);
  const of = new Map(all.map((node) => [node, neighboursOf(node, all, 10, nobody)]));
  for (const [node, its] of of) {
    assert.equal(its.size, 10);
    for (const other of its) assert.ok(of.get(other).has(node));
  }
  let reached = new Set([all[0]]);
  for (let step = 0; step < 6; step++) {
    reached = new Set([...reached].flatMap((node) => [node, ...of.get(node)]));
  }
  assert.equal(reached.size, 300);
});

neighbours('the first node behind those that are down is one, too', () => {
  const all = circleOf(9);
  const isDown = (node) => ['n1', 'n2'].includes(node);
  assert.deepEqual([...neighboursOf('n0', all, 2, isDown)].sort(), ['n1', 'n2', 'n3', 'n8']);
});

neighbours.run();
