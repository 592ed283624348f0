/**
 * Redis commands under `valkey-benchmark`: coterie beside another build of it, Kvrocks and Valkey.
 */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { Nodes } from '../cluster/nodes.ts';
import { sum } from '../support/numbers.ts';
import { Probes } from '../support/probes.ts';
import { cpuSoFar, residentMb } from '../support/processes.ts';
import { settingNow } from '../support/table.ts';
import { warmUntilLevel } from '../support/warm-up.ts';
import { cpuWhenIdle } from './compare.ts';
import { kvrocks } from './kvrocks.ts';
import { findProgram, howToGet } from './system.ts';
import type { Servers, System } from './system.ts';
import { valkey } from './valkey.ts';

export type CommandsPlan = {
  readonly commands: readonly Command[];
  /** This checkout has another build in `dist`, which is measured instead of Kvrocks and Valkey. */
  readonly against: string | undefined;
  /** coterie runs so many nodes. The other systems always have three servers. */
  readonly nodes: number;
  readonly starts: number;
  readonly rounds: number;
  readonly seconds: number;
  readonly warmSeconds: number;
  readonly keys: number;
  readonly valueBytes: number;
};

/** `VALUE` stands for the value, and `__rand_int__` for a number below the count of keys. */
type Command = {
  readonly name: string;
  readonly words: string;
  readonly pipeline?: number;
  readonly keysMax?: number;
  /** This command writes the keys beforehand. By default the measured command does. */
  readonly filledBy?: string;
};

const SET = 'SET k:__rand_int__ VALUE';

export const COMMANDS: readonly Command[] = [
  { name: 'SET', words: SET },
  { name: 'SET, 16 in a pipeline', words: SET, pipeline: 16 },
  { name: 'SET … EX', words: `${SET} EX 3600`, filledBy: SET },
  { name: 'INCR', words: 'INCR c:__rand_int__' },
  { name: 'ZADD to one key', words: 'ZADD z __rand_int__ m:__rand_int__', keysMax: 30_000 },
  { name: 'GET', words: 'GET k:__rand_int__', filledBy: SET },
];

/** A cost sums all rounds of one command in one start. Only coterie reports its allocations. */
export type Cost = {
  requests: number;
  seconds: number;
  cpuSeconds: number;
  allocatedBytes: number;
};

export type Column = {
  readonly version: string;
  /** Each start of the servers has one entry. */
  readonly costs: Readonly<Record<string, Cost>>[];
  readonly residentMb: number[];
};

type Probed = Servers & { readonly allocatedBytes?: () => Promise<number> };

const CONNECTIONS = 50;
const GENERATORS = ['valkey-benchmark', 'redis-benchmark'];

const startCoterie = async (count: number, checkout?: string): Promise<Probed> => {
  const program = checkout && resolve(checkout, 'dist/src/cli/main.js');
  if (program && !existsSync(program))
    throw new RangeError(`${program} is not there: build that checkout first`);
  const probes = new Probes('allocatedBytes');
  const options = { nodes: count, redisPorts: await freePorts(count), settings: probes.settings };
  const nodes = await Nodes.start(program ? { program, ...options } : options).catch((error) => {
    probes.remove();
    throw error;
  });
  return {
    version: checkout === undefined ? `coterie ${settingNow().commit}` : 'the other build',
    addresses: nodes.redisUrls,
    pids: nodes.pids,
    allocatedBytes: async () => sum(await probes.take(nodes)),
    stop: () => nodes.stop().finally(() => probes.remove()),
  };
};

/** Sends about `wanted` requests to the first server. Throws if one of them fails. */
const send = async (
  servers: Probed,
  { words, pipeline = 1, keysMax = Infinity }: Omit<Command, 'name'>,
  wanted: number,
  { keys, valueBytes }: CommandsPlan,
): Promise<Cost> => {
  const { hostname, port } = new URL(servers.addresses[0]!);
  const requests = Math.ceil(wanted / (CONNECTIONS * pipeline)) * CONNECTIONS * pipeline;
  const flags = { h: hostname, p: port, c: CONNECTIONS, n: requests, P: pipeline };
  const args = Object.entries({ ...flags, r: Math.min(keys, keysMax) })
    .flatMap(([flag, value]) => [`-${flag}`, String(value)])
    .concat('--csv', words.replace('VALUE', 'v'.repeat(valueBytes)).split(' '));
  await servers.allocatedBytes?.();
  const cpuBefore = cpuSoFar(servers.pids).seconds;
  const { stdout } = await promisify(execFile)(findProgram(...GENERATORS)!, args);
  const perSecond = Number(stdout.trim().split('\n').at(-1)!.split('","')[1]);
  return {
    requests,
    seconds: requests / perSecond,
    cpuSeconds: (await cpuWhenIdle(servers.pids)) - cpuBefore,
    allocatedBytes: (await servers.allocatedBytes?.()) ?? NaN,
  };
};

/** Warms a command up, and returns how many requests the servers answer in a second. */
const warm = async (servers: Probed, command: Command, plan: CommandsPlan): Promise<number> => {
  let perSecond = 1000;
  await warmUntilLevel(async () => {
    const { requests, seconds } = await send(servers, command, perSecond * plan.warmSeconds, plan);
    perSecond = requests / Math.max(seconds, 0.001);
    return perSecond;
  });
  return perSecond;
};

/** The servers take turns, so that a drift of the host hits all. */
const measure = async (
  all: readonly Probed[],
  plan: CommandsPlan,
  tell: (progress: string) => void,
): Promise<readonly Readonly<Record<string, Cost>>[]> => {
  const costs = all.map((): Record<string, Cost> => ({}));
  const filled = new Set<string>();
  for (const command of plan.commands) {
    const { name, filledBy = command.words, keysMax = Infinity } = command;
    tell(`  ${name}`);
    const rates: number[] = [];
    for (const servers of all) {
      const fill = { words: filledBy, pipeline: 16, keysMax };
      // The keys are drawn at random, so some of them stay unwritten.
      if (!filled.has(filledBy)) await send(servers, fill, Math.min(plan.keys, 3 * keysMax), plan);
      rates.push(await warm(servers, command, plan));
    }
    filled.add(filledBy);
    for (let round = 0; round < plan.rounds; round++) {
      for (const at of round % 2 === 0 ? all.keys() : [...all.keys()].toReversed()) {
        const turn = await send(all[at]!, command, rates[at]! * plan.seconds, plan);
        const cost = costs[at]![name];
        if (cost === undefined) costs[at]![name] = turn;
        else for (const field of Object.keys(turn) as (keyof Cost)[]) cost[field] += turn[field];
      }
    }
  }
  return costs;
};

/**
 * Returns how to start coterie, and then the other build or those of `others` that are installed.
 */
export const startersOf = (
  { nodes, against }: Pick<CommandsPlan, 'nodes' | 'against'>,
  others: readonly Pick<System<unknown>, 'missing' | 'start'>[],
  tell: (progress: string) => void,
): readonly (() => Promise<Probed>)[] => {
  const starters: (() => Promise<Probed>)[] = [() => startCoterie(nodes)];
  if (against !== undefined) return [...starters, () => startCoterie(nodes, against)];
  for (const { missing, start } of others) {
    if (missing() === undefined) starters.push(start);
    else tell(missing()!);
  }
  return starters;
};

export const compareCommands = async (
  plan: CommandsPlan,
  tell: (progress: string) => void,
): Promise<readonly Column[]> => {
  if (findProgram(...GENERATORS) === undefined)
    throw new Error(howToGet(GENERATORS.join(' or '), 'redis-tools', 'valkey-server'));
  const starters = startersOf(plan, [kvrocks, valkey], tell);
  const columns: Column[] = [];
  for (let start = 0; start < plan.starts; start++) {
    tell(`start ${start + 1} of ${plan.starts}`);
    const order = start % 2 === 0 ? [...starters.keys()] : [...starters.keys()].toReversed();
    const all: Probed[] = [];
    try {
      for (const at of order) all.push(await starters[at]!());
      (await measure(all, plan, tell)).forEach((costs, at) => {
        const { version, pids } = all[at]!;
        const column = (columns[order[at]!] ??= { version, costs: [], residentMb: [] });
        column.costs.push(costs);
        column.residentMb.push(Math.max(...pids.map(residentMb)));
      });
    } finally {
      await Promise.all(all.map((servers) => servers.stop()));
    }
  }
  return columns;
};
