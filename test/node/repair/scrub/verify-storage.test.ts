/** What `coterie verify` finds on the disk of a stopped node. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { keyOfText } from '../../../../src/core/base/ids.ts';
import { verifyStorage } from '../../../../src/node/repair/scrub/verify-storage.ts';
import type { StorageTable } from '../../../../src/ports/storage.ts';
import type { Host } from '../../../../src/sim/world/world.ts';
import { NO_LOG, cluster, codeOf } from '../../../sim/cluster.ts';
import { suite } from '../../../suite.ts';

const verifying = suite('verify');

const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}.`);

/** The disk of a node that was stopped in good order while it kept a hint for every key. */
const stopped = () => {
  const { world, put } = cluster(3, 1, {}, 3, 1, NO_LOG);
  const [host, , dead] = world.hosts as [Host, Host, Host];
  world.crash(dead);
  world.clock.advance(3000);
  for (const key of KEYS)
    assert.equal(codeOf(put(0, 'v', { key: keyOfText(key) }, 100)), 'applied');
  world.clock.advance(5000);
  world.stop(host, () => undefined);
  world.clock.advance(15_000);
  assert.equal(host.node, undefined);
  const verified = () => verifyStorage({ ...host.disk.platter, pages: () => [] }, nodeDigest);
  const damage = (table: StorageTable, key: string, how: 'flip' | 'flip-key' | 'lose'): void =>
    host.disk.damage(table, (name) => Buffer.from(name).toString('latin1').endsWith(key), how);
  return { verified, damage };
};

verifying('a sound disk is called that, and what is on it is counted', () => {
  const { findings, end, members, records, siblings, hints } = stopped().verified();
  assert.deepEqual(findings, []);
  assert.deepEqual([end, members.join()], ['clean', 'n1,n2,n3']);
  assert.deepEqual([records, siblings, hints], [12, 12, 12]);
});

verifying('each kind of damage is found, with the key it is about', () => {
  const { verified, damage } = stopped();
  damage('records', 'k1.', 'flip');
  damage('records', 'k2.', 'flip-key');
  damage('records', 'k3.', 'lose');
  damage('hints', 'k4.', 'flip');
  const { findings, damaged } = verified();
  const expected = [
    /^k1\.: the checksum of its row does not match$/,
    /^k2\. is stored in the wrong place$/,
    /^the hint of k3\. for n3 has no record to deliver$/,
    /^a hint is damaged$/,
  ];
  for (const each of expected) {
    assert.equal(
      findings.filter((text) => each.test(text)).length,
      1,
      `${each}\n${findings.join('\n')}`,
    );
  }
  assert.equal(damaged, findings.length);
});

verifying.run();
