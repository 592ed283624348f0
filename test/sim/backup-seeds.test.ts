/**
 * Backups among writes and faults (RULES C12). One that succeeds has every write that was
 * acknowledged before it began, except those that only the nodes which it names hold (recovery.md).
 */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { decodeBundle } from '../../src/core/backup/bundle.ts';
import { hexOf, keyOfText, putId } from '../../src/core/base/ids.ts';
import type { Key } from '../../src/core/base/ids.ts';
import { decodeRecord } from '../../src/core/record/record-bytes.ts';
import { shownValues } from '../../src/core/record/record.ts';
import type { RecordOfKey } from '../../src/core/record/record.ts';
import { servingHosts } from '../../src/sim/checkers/checks.ts';
import { pick } from '../../src/sim/runtime/random.ts';
import type { World } from '../../src/sim/world/world.ts';
import { suite } from '../suite.ts';
import { addSeeds, attempt, faultyCluster } from './command-seeds.ts';
import type { SeedRun } from './command-seeds.ts';
import { backUp, onDisk } from './command-world.ts';

const seeds = suite('backups among faults');

const BACKUPS = 4;
const KEYS = 80;

type Write = { readonly key: Key; readonly value: Buffer; readonly strict: boolean };

const has = (record: RecordOfKey | undefined, { value }: Write): boolean =>
  record !== undefined && shownValues(record, 'causal').some((each) => value.equals(each));

/** Returns the growing list of acknowledged puts. They are blind, so each stays as a sibling. */
const keepWriting = (world: World): readonly Write[] => {
  const random = world.random('writes');
  const acknowledged: Write[] = [];
  const write = (): void => {
    world.clock.schedule(write, random.integer(250));
    const host = pick(random, world.hosts);
    const id = putId(hexOf(random.bytes(8)));
    const w = pick(random, [1, 2, 2]);
    const request = {
      type: 'put',
      key: keyOfText(`k${random.integer(KEYS)}`),
      value: Buffer.from(id),
      contexts: [],
      putId: id,
      writtenAt: host.clock.wallMs(),
      attempt: 1,
      mode: 'causal',
      w,
      dw: w,
      strict: w === 2 && random.fraction() < 0.5,
      timeoutMs: 3000,
    } as const;
    world.ask(host, request, ({ type }) => type === 'applied' && acknowledged.push(request));
  };
  write();
  return acknowledged;
};

const run = async (seed: number): Promise<SeedRun> => {
  const { world, commands } = faultyCluster(seed);
  const random = world.random('operator');
  const acknowledged = keepWriting(world);
  const holdersOf = (write: Write): string[] =>
    world.hosts.filter((host) => has(onDisk(world, host, write.key), write)).map(({ id }) => id);
  const reached: string[] = [];
  world.clock.advance(2000);
  for (let count = 0; count < BACKUPS; count++) {
    world.clock.advance(random.integer(1000));
    const owed = acknowledged.map((write) => ({ write, holders: holdersOf(write) }));
    const asked = pick(random, [world.hosts[0]!, ...servingHosts(world)]);
    const backup = await attempt(world, reached, () => commands.run(asked, backUp));
    if (backup === undefined) continue;
    const { rows, skipped } = backup;
    const records = new Map(
      rows.map(({ key, record }) => [
        key,
        decodeRecord(decodeBundle(record, nodeDigest.md5).record),
      ]),
    );
    assert.equal(records.size, rows.length, 'each key comes once');
    reached.push(skipped.length === 0 ? 'all nodes answered' : 'a node was skipped');
    const areSkipped = (ids: readonly string[]): boolean =>
      ids.length > 0 && ids.every((id) => skipped.includes(id));
    for (const { write, holders } of owed) {
      if (has(records.get(write.key), write)) {
        if (holders.length === 1) reached.push('a write that one node held');
        continue;
      }
      // A fallback may hand a write over to a skipped node while the backup runs.
      const now = holdersOf(write);
      assert.ok(
        !write.strict && (areSkipped(holders) || areSkipped(now)),
        `backup ${count} lacks a write of ${write.key} that was on [${holders}] and is on [${now}]; it skipped [${skipped}]`,
      );
    }
  }
  return { world, reached };
};

addSeeds(seeds, run, ['all nodes answered', 'a node was skipped', 'a write that one node held']);

seeds.run();
