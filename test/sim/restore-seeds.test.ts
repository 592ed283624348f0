/**
 * Restores among faults (RULES C13), each repeated until it succeeds. Then every key is on the disks
 * of W owners, every strong key has its majority, and no increment counts twice (recovery.md).
 */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import type { Batch } from '../../src/cli/backup/restore-batches.ts';
import type { BackupRow } from '../../src/core/backup/backup.ts';
import { BUNDLE_FORMAT, decodeBundle } from '../../src/core/backup/bundle.ts';
import type { NodeId, PartitionId } from '../../src/core/base/ids.ts';
import { decodeRecord } from '../../src/core/record/record-bytes.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import type { RingView } from '../../src/node/runtime/ring/ring-view.ts';
import { servingHosts } from '../../src/sim/checkers/checks.ts';
import { pick } from '../../src/sim/runtime/random.ts';
import type { World } from '../../src/sim/world/world.ts';
import { suite } from '../suite.ts';
import { clusterOf } from './cluster.ts';
import { SMALL, addSeeds, attempt, faultyCluster } from './command-seeds.ts';
import type { SeedRun } from './command-seeds.ts';
import { CommandHost, backUp, onDisk, restore } from './command-world.ts';

const seeds = suite('restores among faults');

const namesOf = (prefix: string, length: number): string[] =>
  Array.from({ length }, (_, at) => `${prefix}${at}`);

const STRONG = [{ prefix: 'lock:', home: 'default' }];
const [PLAIN, LOCKS, MEMBERS] = [namesOf('k', 40), namesOf('lock:', 3), namesOf('m', 300)];
/** After so many failures the faults end, and the next restore must succeed. */
const FAILURES_MAX = 3;
const RECOVERY_MS = 8000;

let saved: readonly BackupRow[] = [];

seeds.before(async () => {
  const { world } = clusterOf({ seed: 0, nodes: 1, config: SMALL, strong: STRONG });
  const { rows } = await new CommandHost(world).run(world.hosts[0]!, async (access) => {
    const { client } = access;
    for (const key of [...LOCKS, ...PLAIN]) await client.put(key, key);
    await client.increment('counter', 7);
    await client.setOf('set').add(...MEMBERS);
    return backUp(access);
  });
  assert.equal(rows.length, PLAIN.length + LOCKS.length + 2);
  assert.ok(rows.some(({ record }) => record[0] === BUNDLE_FORMAT));
  // In this order nearly every row is a batch of its own, so that faults land between batches.
  saved = rows.toSorted((a, b) => (a.key < b.key ? -1 : 1));
});

/** The owners in the newest entry of any of `views`. */
const newestOwnersOf = (views: ReadonlySet<RingView>, partition: PartitionId): readonly NodeId[] =>
  [...views]
    .filter(({ inForce }) => inForce.table.length > 0)
    .reduce((a, b) => (b.versionOf(partition) > a.versionOf(partition) ? b : a))
    .ownersIn(partition);

const checkDisks = (
  world: World,
  views: ReadonlySet<RingView>,
  rows: readonly BackupRow[],
): void => {
  for (const { key, record } of rows) {
    const { vector } = decodeRecord(decodeBundle(record, nodeDigest.md5).record);
    const owners = newestOwnersOf(views, world.partitionOf(key));
    const copies = owners.flatMap((id) => onDisk(world, world.hostOf(id), key) ?? []);
    assert.ok(
      copies.length >= DEFAULT_CONFIG.defaultW,
      `${key} is on ${copies.length} disks of its owners ${owners}`,
    );
    for (const copy of copies) assert.deepEqual(copy.vector, vector, key);
  }
};

const run = async (seed: number): Promise<SeedRun> => {
  const hasStrong = seed % 3 === 0;
  const { world, commands, calm } = faultyCluster(seed, hasStrong ? { strong: STRONG } : {});
  const random = world.random('operator');
  const ordinary = saved.filter(({ key }) => !LOCKS.includes(key));
  const rows = hasStrong ? saved : ordinary;
  const reached: string[] = [];
  // The only node that knows the newest entry may be down, so the views of dead nodes are kept.
  const views = new Set(world.hosts.map(({ node }) => node!.ringView));
  world.observe((event) => {
    if (event.type === 'committed' && event.host.node) views.add(event.host.node.ringView);
  });
  // Any batch could be the last, and by the end repair may have hidden that it had too few copies.
  const delivered = (batch: Batch): void => {
    if (batch.kind !== 'strong') checkDisks(world, views, batch.rows);
  };
  const member = () =>
    servingHosts(world).find(({ id }) => !world.toldToGo.has(id)) ?? pick(random, world.hosts);
  for (let failures = 0; ; failures++) {
    assert.ok(failures <= FAILURES_MAX, `without faults: ${world.transcript.at(-1)}`);
    if (failures === FAILURES_MAX) calm();
    world.clock.advance(failures === FAILURES_MAX ? RECOVERY_MS : random.integer(1500));
    const merge = await attempt(world, reached, () =>
      commands.run(member(), (access) => restore(access, rows, { delivered })),
    );
    if (merge === undefined) continue;
    assert.deepEqual([merge.records, merge.newer], [rows.length, 0]);
    if (merge.missed.size > 0) reached.push('an owner missed a batch');
    break;
  }
  checkDisks(world, views, ordinary);

  // Only what is durable now can be read afterwards.
  calm();
  for (const host of world.hosts) world.crash(host, 'power-loss');
  for (const host of world.hosts) world.start(host);
  world.clock.advance(RECOVERY_MS);
  commands.delayMsMax = 1;
  await commands.run(member(), async ({ client }) => {
    for (const key of hasStrong ? [...LOCKS, ...PLAIN] : PLAIN) {
      assert.deepEqual((await client.get(key)).texts(), [key]);
    }
    assert.equal(await client.counterOf('counter').read(), 7);
    assert.deepEqual(new Set(await client.setOf('set').read()), new Set(MEMBERS));
  });
  return { world, reached };
};

addSeeds(seeds, run, ['a failure', 'an owner missed a batch']);

seeds.run();
