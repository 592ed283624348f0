/** Tests which of the waiting pulls become streams (RULES E4). */
import * as assert from 'node:assert/strict';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { Pulls } from '../../../../src/node/repair/streaming/pulls.ts';
import { Streams } from '../../../../src/node/repair/streaming/streams.ts';
import { suite } from '../../../suite.ts';

const streams = suite('streams that pull from another site');

streams('a pull is dropped if its source is down, or no owner any more', () => {
  const asked = [];
  const pulls = new Pulls(() => undefined);
  pulls.add(['former', 'down', 'owner'].map((source, partition) => ({ partition, source })));
  new Streams({
    pulls,
    config: DEFAULT_CONFIG,
    clock: { monotonicMs: () => 0 },
    ring: {
      isOwner: () => true,
      ownersInAllSites: () => ['down', 'owner'],
      healthOf: (node) => (node === 'down' ? 'down' : 'healthy'),
      seenAs: () => 0n,
    },
    rebuild: { usesStreams: true, unfilled: () => [], beginSnapshot: () => undefined },
    store: { forest: { tree: () => ({ root: 0n }) } },
    completeness: { generation: 'first' },
    takesPart: () => true,
    nextNumber: () => asked.length,
    send: (source) => asked.push(source),
    tell: () => undefined,
  }).advance();
  assert.deepEqual(asked, ['owner']);
});

streams.run();
