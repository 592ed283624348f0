/** How a restore brings one batch to simulated nodes (RULES C13). */
import * as assert from 'node:assert/strict';
import { pause } from '../../../src/client/api/pause.ts';
import type { BackupRow } from '../../../src/core/backup/backup.ts';
import { CoterieError } from '../../../src/core/base/errors.ts';
import { keyOfText } from '../../../src/core/base/ids.ts';
import type { Key } from '../../../src/core/base/ids.ts';
import { encodeRecord } from '../../../src/core/record/record-bytes.ts';
import { BLIND, EMPTY_RECORD, write } from '../../../src/core/record/record.ts';
import { DEFAULT_CONFIG } from '../../../src/node/runtime/config/config.ts';
import type { Host, WorldOptions } from '../../../src/sim/world/world.ts';
import { clusterOf, until } from '../../sim/cluster.ts';
import { CommandHost, onDisk, restore } from '../../sim/command-world.ts';
import { suite } from '../../suite.ts';

const deliveries = suite('the delivery of a restore');

const K = keyOfText('k');

const rowOf = (key: Key, bytes = 5): BackupRow => {
  const mint = { actor: '1'.repeat(28), putId: '2'.repeat(16), writtenAt: 1, nowMs: 1 };
  const put = { ...mint, value: new Uint8Array(bytes), mode: 'causal' };
  return { key, record: encodeRecord(write(EMPTY_RECORD, BLIND, put).record, 'with-values') };
};

const setUp = (nodes: number, options: Partial<WorldOptions> = {}) => {
  const { world, ask } = clusterOf({ seed: 1, nodes, ...options });
  const commands = new CommandHost(world);
  const owners = world.hosts[0].node.ringView.ownersOf(K).map((id) => world.hostOf(id));
  const other = world.hosts.find((host) => !owners.includes(host));
  const run = (rows = [rowOf(K)], asked = owners[0]) =>
    commands.run(asked, (access) => restore(access, rows));
  /** `change` comes after the command has read the ring, and before its first page. */
  const beforePages = (change: () => void): void => {
    commands.before = (_, command) => {
      if (command !== 'restore.page') return;
      commands.before = () => undefined;
      change();
    };
  };
  /** Makes `other` a newcomer that copies nothing by itself. */
  const beginMove = (): void => {
    for (const at of world.hosts.keys()) {
      ask(at, { type: 'admin', command: 'transfers.pause', args: {}, timeoutMs: 1000 }, 10);
    }
    owners[0].node.changeMembership({ type: 'leave', node: owners[0].id });
    world.clock.advance(200);
  };
  const holds = (host: Host): boolean => onDisk(world, host, K) !== undefined;
  return { world, commands, owners, other, run, beforePages, beginMove, holds };
};

deliveries('an owner that restarts is asked again, if the batch needs it', async () => {
  const { world, owners, run, beforePages, holds } = setUp(3);
  for (const host of owners.slice(1)) world.crash(host);
  beforePages(() => world.during(500, () => world.start(owners[1])));
  const { missed } = await run();
  assert.deepEqual([...missed.keys()], [owners[2].id]);
  assert.ok(holds(owners[1]));
});

deliveries('one owner is too few, and the others are named', async () => {
  const { world, owners, run } = setUp(3);
  for (const host of owners.slice(1)) world.crash(host);
  const missing = [owners[1].id, owners[2].id].toSorted();
  await assert.rejects(run(), { details: { partition: world.partitionOf(K), missing } });
});

deliveries('a newcomer that only the answers name gets the batch too', async () => {
  const { other, run, beforePages, beginMove, holds } = setUp(4);
  beforePages(beginMove);
  assert.equal((await run()).missed.size, 0);
  assert.ok(holds(other));
});

deliveries('a newcomer that did not know of its move gets the batch again', async () => {
  const { world, commands, owners, other, run, beforePages, beginMove, holds } = setUp(4);
  commands.cutFrom.add(owners[2]);
  beforePages(() => {
    world.during(600, world.cutOff([other]));
    beginMove();
  });
  await run();
  assert.ok(holds(other));
});

deliveries('the ring is read again if no holder is left to name the new ones', async () => {
  const { world, owners, other, run, beforePages, holds } = setUp(2, { n: 1 });
  const [leaver] = owners;
  beforePages(() => {
    other.node.changeMembership({ type: 'leave', node: leaver.id });
    until(world, 'it has left', () => other.node.ringView.hasLeft(leaver.id));
    world.crash(leaver);
  });
  await run([rowOf(K)], other);
  assert.ok(holds(other));
});

deliveries('an owner that only the command cannot reach catches up at once', async () => {
  const { world, commands, owners, run, holds } = setUp(3);
  const isBehind = (): boolean => owners[0].node.status().behind.length > 0;
  until(world, 'nobody is behind', () => !isBehind());
  commands.cutFrom.add(owners[2]);
  await run();
  until(world, 'it has caught up', () => !isBehind());
  assert.ok(holds(owners[2]));
});

deliveries('an overloaded owner is awaited for longer than a silent one', async () => {
  const { commands, run } = setUp(1);
  commands.before = async (_, command) => {
    if (command !== 'restore.page' || commands.clock.monotonicMs() > 10_000) return;
    await pause(commands.clock, 2000);
    throw new CoterieError('OVERLOADED', 'its hint store is full');
  };
  assert.equal((await run()).records, 1);
});

for (const [name, first, later, sizes] of [
  ['1 Mbit/s', 125, 125, Array(100).fill(5000)],
  ['1 Mbit/s with large records', 125, 125, [400_000, 5, 600_000]],
  ['10 Mbit/s that fall to 4', 1250, 500, Array(150).fill(20_000)],
]) {
  deliveries(`a link of ${name} is kept busy, and no owner misses a batch`, async () => {
    const { world, commands, run } = setUp(3, { partitions: 1 });
    commands.bytesPerMs = first;
    commands.delayMsMax = 50;
    world.during(3000, () => (commands.bytesPerMs = later));
    const beganMs = world.clock.nowMs;
    const merge = await run(sizes.map((bytes, at) => rowOf(keyOfText(`k${at}`), bytes)));
    assert.deepEqual([merge.records, merge.missed.size], [sizes.length, 0]);
    const linkMs = (3 * sizes.reduce((a, b) => a + b)) / later;
    assert.ok(world.clock.nowMs - beganMs < 1.25 * linkMs);
  });
}

deliveries('a refused key keeps no other key of its batch out', async () => {
  const links = { ...DEFAULT_CONFIG.links, peerFrameBytesMax: 100_000 };
  const { commands, owners, holds } = setUp(1, { partitions: 1, config: { links } });
  const rows = [rowOf(K), rowOf(keyOfText('large'), 50_000)];
  const refused: Key[] = [];
  await commands.run(owners[0], (access) =>
    restore(access, rows, { refuse: (key) => refused.push(key) }),
  );
  assert.deepEqual(refused, ['large']);
  assert.ok(holds(owners[0]));
});

deliveries('a record that comes in no page is on disk when the node answers', async () => {
  const { commands, owners, holds } = setUp(1);
  owners[0].disk.faults.commitMs = [100, 100];
  const rows = [[Buffer.from(K), rowOf(K).record]];
  await commands.run(owners[0], ({ client }) => client.admin('restore.write', { rows }));
  assert.ok(holds(owners[0]));
});

deliveries.run();
