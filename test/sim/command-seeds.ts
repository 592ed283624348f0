/** What the seeds of backups and of restores share: their clusters, faults and tests. */
import * as assert from 'node:assert/strict';
import type { Test } from 'uvu';
import { CommandFailure } from '../../src/cli/shared/exit.ts';
import { CoterieError } from '../../src/core/base/errors.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { pick, randomStream } from '../../src/sim/runtime/random.ts';
import { MOVES } from '../../src/sim/world/moves.ts';
import type { World, WorldOptions } from '../../src/sim/world/world.ts';
import { clusterOf } from './cluster.ts';
import { CommandHost } from './command-world.ts';

/** `reached` names the cases that a seed has met. */
export type SeedRun = { readonly world: World; readonly reached: readonly string[] };

const USUAL_SEEDS = 6;
const SPARE_SEEDS = 30;

/** Pages hold a few rows, and a small set already has segments. */
export const SMALL: WorldOptions['config'] = {
  streams: { ...DEFAULT_CONFIG.streams, pageBytes: 1500 },
  collections: { ...DEFAULT_CONFIG.collections, inlineBytesMax: 512 },
};

/** Three to five members and one node that may join, among faults that last until `calm`. */
export const faultyCluster = (seed: number, options: Partial<WorldOptions> = {}) => {
  const random = randomStream(seed, 'faults');
  const founders = 3 + random.integer(3);
  const { world } = clusterOf({ seed, nodes: founders + 1, founders, config: SMALL, ...options });
  const commands = new CommandHost(world);
  commands.delayMsMax = pick(random, [30, 100, 250]);
  for (const { disk } of world.hosts) disk.faults.commitMs = [0.2, pick(random, [3, 3, 100])];
  const awayMs = (): number => random.integer(pick(random, [500, 3000, 8000]));
  const move = (kind: 'join' | 'leave') => (): void => {
    const [where, other] = [random.fraction(), random.fraction()];
    MOVES[kind].strike(world, { where, other, chance: 1 });
  };
  const kill = (): void => {
    const host = pick(random, world.hosts);
    if (host.node === undefined) return;
    world.crash(host, pick(random, ['kill', 'power-loss']));
    world.during(awayMs(), () => world.start(host));
  };
  const cut = (): void => {
    const side = [...new Set([pick(random, world.hosts), pick(random, world.hosts)])];
    world.say(`the network cuts off ${side.map(({ id }) => id).join()}`);
    world.during(awayMs(), world.cutOff(side));
  };
  const cutCommand = (): void => {
    const host = pick(random, world.hosts);
    world.say(`the command loses ${host.id}`);
    commands.cutFrom.add(host);
    world.during(awayMs(), () => commands.cutFrom.delete(host));
  };
  const faults = [kill, kill, cut, cut, cutCommand, move('join'), move('leave')];
  const gapMsMax = pick(random, [1000, 2500]);
  const strike = (): void => {
    pick(random, faults)();
    next = world.clock.schedule(strike, random.integer(gapMsMax));
  };
  let next = world.clock.schedule(strike, 0);
  const calm = (): void => {
    next.cancel();
    world.endFaults();
  };
  return { world, commands, calm };
};

const FAULT_LINES: Readonly<Record<string, RegExp>> = {
  'a success despite a kill': / dies /,
  'a success despite a cut': /the network cuts off/,
  'a success despite a cut of the command': /the command loses/,
  'a success despite a join': /operator at \w+: join [^:]*$/,
  'a success despite a leave': /operator at \w+: leave [^:]*$/,
};

/** The result of `command`, or undefined if it fails in an orderly way. It adds to `reached`. */
export const attempt = async <T>(
  world: World,
  reached: string[],
  command: () => Promise<T>,
): Promise<T | undefined> => {
  const from = world.transcript.length;
  world.say('the command begins');
  try {
    const result = await command();
    world.say('the command succeeds');
    const lines = world.transcript.slice(from);
    for (const [name, pattern] of Object.entries(FAULT_LINES)) {
      if (lines.some((line) => pattern.test(line))) reached.push(name);
    }
    return result;
  } catch (error) {
    if (!(error instanceof CoterieError || error instanceof CommandFailure)) throw error;
    world.say(`the command fails: ${error.message}`);
    reached.push('a failure');
    return undefined;
  }
};

/** Adds a test for each seed. TEST_SEED sets the first seed, and TEST_SEEDS how many are run. */
export const addSeeds = (
  tests: Test,
  run: (seed: number) => Promise<SeedRun>,
  cases: readonly string[],
): void => {
  const first = Number(process.env['TEST_SEED'] ?? 1);
  const count = Number(process.env['TEST_SEEDS'] ?? USUAL_SEEDS);
  const reached = new Set<string>();
  let transcript: readonly string[] | undefined;
  const check = async (seed: number): Promise<void> => {
    const ran = await run(seed).catch((error: Error) =>
      assert.fail(`TEST_SEED=${seed} TEST_SEEDS=1: ${error.stack}`),
    );
    for (const each of ran.reached) reached.add(each);
    if (seed === first) transcript = ran.world.transcript;
  };
  for (let seed = first; seed < first + count; seed++) {
    tests(`seed ${seed} keeps the command's promise`, () => check(seed));
  }
  if (count < USUAL_SEEDS) return;
  tests('the seeds reach successes under each kind of fault', async () => {
    const lacking = (): string[] =>
      [...Object.keys(FAULT_LINES), ...cases].filter((each) => !reached.has(each));
    // Any change to the nodes gives a seed another course, so a rare case may need a few more.
    for (let seed = first + count; lacking().length > 0; seed++) {
      assert.ok(seed < first + count + SPARE_SEEDS, `no seed has reached: ${lacking().join(', ')}`);
      await check(seed);
    }
  });
  tests('a seed always takes the same course', async () => {
    transcript ??= (await run(first)).world.transcript;
    assert.deepEqual((await run(first)).world.transcript, transcript);
  });
};
