/** What becomes of a node whose disk cannot be read any more, and of requests that meet it. */
import * as assert from 'node:assert/strict';
import { keyOfText, partitionId } from '../../src/core/base/ids.ts';
import type { Host } from '../../src/sim/world/world.ts';
import { suite } from '../suite.ts';
import { cluster, codeOf, until } from './cluster.ts';

const disks = suite('disks that cannot be read');

/** Starts a node anew; once the function returned is called, it can read no record. */
const startBreakable = ({ world }: ReturnType<typeof cluster>, host: Host): (() => void) => {
  let isBroken = false;
  const open = host.disk.open.bind(host.disk);
  host.disk.open = (clock, random) => {
    const storage = open(clock, random);
    const checked = <T>(table: string, found: T): T => {
      if (isBroken && table === 'records') throw new Error('MDB_CORRUPTED');
      return found;
    };
    return {
      ...storage,
      get: (table, key) => checked(table, storage.get(table, key)),
      range: (table, range) => checked(table, storage.range(table, range)),
    };
  };
  world.crash(host);
  world.start(host);
  world.clock.advance(3000);
  return () => (isBroken = true);
};

disks('the others answer for such a node, and it ends with the error of its disk', () => {
  const c = cluster();
  const [host] = c.world.hosts as [Host];
  const breakDisk = startBreakable(c, host);
  // More than its row cache holds.
  const keys = Array.from({ length: 40 }, (_, i) => `k${i}`);
  for (const key of keys) c.put(1, `value of ${key}`, { key: keyOfText(key) }, 100);
  breakDisk();
  for (const key of keys) assert.deepEqual(c.get(1, 2, key, 100).texts, [`value of ${key}`]);
  const partition = partitionId(c.world.partitionOf('k0'));
  const page = c.ask(0, { type: 'scan', partition, limit: 40, timeoutMs: 1000, after: undefined });
  assert.ok(page.type === 'keys' && page.keys.includes(keyOfText('k0')), codeOf(page));
  until(c.world, 'the node ends', () => host.node === undefined, 120_000, 100);
  const why = 'the actor scrub crashed too often: Error: MDB_CORRUPTED';
  assert.ok(c.world.transcript.some((line) => line.endsWith(`n1 fails: ${why}`)));
});

disks.run();
