/** A node that was started by hand in place of one of `coterie cluster`. */
import * as assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../nodes.ts';
import { suite } from '../suite.ts';
import { startLocalCluster } from './by-hand.ts';

const byHand = suite('a node started by hand');

byHand('it is not called dead, and its directory is wiped only once it has ended', async () => {
  await using cluster = await startLocalCluster();
  await using client = connect(cluster.nodes[0]!.url);
  const apply = (type: string) => client.admin('fault.apply', { fault: { type, node: 'n3' } });
  const marker = join(cluster.data, 'n3', 'marker');
  writeFileSync(marker, '');
  const n3 = await cluster.restartByHand();
  for (const type of ['wipe', 'kill', 'restart', 'pause', 'add']) {
    await assert.rejects(apply(type), new RegExp(`in use by process ${n3.pid}`), type);
  }
  assert.ok(existsSync(marker));
  await cluster.untilProcess('n3', 'external');
  n3.kill('SIGKILL');
  await cluster.untilProcess('n3', 'dead');
  await apply('wipe');
  assert.ok(!existsSync(marker));
  await cluster.untilProcess('n3', 'running');
});

byHand.run();
