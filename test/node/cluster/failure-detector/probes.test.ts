/** How fast a node checks the peers that others report down. */
import * as assert from 'node:assert/strict';
import { Probes } from '../../../../src/node/cluster/failure-detector/probes.ts';
import { suite } from '../../../suite.ts';

const checks = suite('checks of reported peers');

checks('ten are checked at once, the others slowly, and none that is known to be down', () => {
  const probed = [];
  const probes = new Probes(
    (node) => node !== 'down',
    (node) => probed.push(node),
  );
  const nodes = Array.from({ length: 15 }, (_, at) => `n${at}`);
  for (const node of ['down', 'n0', ...nodes]) probes.reported(node);
  assert.deepEqual(probed, nodes.slice(0, 10));
  for (let round = 0; round < 11; round++) probes.round();
  assert.deepEqual(probed, nodes.slice(0, 12));
  for (let round = 0; round < 30; round++) probes.round();
  assert.deepEqual(probed, nodes);
});

checks.run();
