/**
 * A cluster of many real processes on this machine: how long it takes to form, whether it serves
 * while nodes are killed and restarted one after the other, and what it costs when idle.
 */
import { availableParallelism } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import { partitionsFor } from '../../src/core/ring/partition-advice.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { Nodes } from '../cluster/nodes.ts';
import { rounded } from '../support/numbers.ts';

export type ManyOptions = {
  readonly processes: number;
  readonly kills: number;
  /** The nodes' periodic work runs this many times less often than by default. */
  readonly slower: number;
};

export type ManyFound = {
  readonly processes: number;
  /** Until every node sees all others healthy, and holds its partitions. */
  readonly formedS: number;
  readonly kills: number;
  /** Puts, each followed by a get, during the kills; those that failed or read another value. */
  readonly operations: number;
  readonly failed: number;
  readonly slowestMs: number;
  readonly idleCores: number;
  readonly idlePercentEach: number;
};

type Tally = { operations: number; failed: number; slowestMs: number };

const SEEDS = 3;
const STARTING_AT_ONCE = availableParallelism() + 1;
const DEAD_MS = 500;
const BETWEEN_OPERATIONS_MS = 20;
const IDLE_MS = 10_000;
/** Shorter than the default, which would only add a minute of waiting. */
const LINK_IDLE_MS = 10_000;

export const manyProcesses = async (
  { processes, kills, slower }: ManyOptions,
  tell: (line: string) => void,
): Promise<ManyFound> => {
  const beganMs = performance.now();
  const seconds = (): number => rounded((performance.now() - beganMs) / 1000, 1);
  const settings = {
    COTERIE_PARTITIONS: String(Math.max(256, partitionsFor(processes, 3))),
    ...slowedBy(slower),
    COTERIE_LINK_IDLE_MS: String(LINK_IDLE_MS),
  };
  const shape = { nodes: processes, seeds: SEEDS, atOnce: STARTING_AT_ONCE };
  const nodes = await Nodes.start({ ...shape, settings });
  try {
    const formedS = seconds();
    tell(
      `${processes} nodes serve after ${formedS} s, for ${rounded(nodes.cpu.seconds, 0)} s of CPU`,
    );
    const tally = await servedThroughKills(nodes, kills, tell);
    tell(`${kills} kills are over after ${seconds()} s: ${JSON.stringify(tally)}`);
    await pause(LINK_IDLE_MS + 3000);
    const before = nodes.cpu.seconds;
    await pause(IDLE_MS);
    const cores = (nodes.cpu.seconds - before) / (IDLE_MS / 1000);
    const idle = {
      idleCores: rounded(cores, 3),
      idlePercentEach: rounded((100 * cores) / processes, 2),
    };
    tell(JSON.stringify(idle));
    return { processes, formedS, kills, ...tally, ...idle };
  } finally {
    await nodes.stop();
  }
};

const slowedBy = (factor: number): Readonly<Record<string, string>> => {
  const { suspicion, ...config } = DEFAULT_CONFIG;
  const periods = {
    COTERIE_GOSSIP_INTERVAL_MS: config.gossipIntervalMs,
    COTERIE_DETECTOR_TICK_MS: config.detectorTickMs,
    COTERIE_IDLE_PING_INTERVAL_MS: config.idlePingIntervalMs,
    COTERIE_HINT_SCAN_INTERVAL_MS: config.hintScanIntervalMs,
    COTERIE_ADMISSION_TICK_MS: config.admissionTickMs,
    COTERIE_SCRUB_PACE_MS: config.scrubPaceMs,
    COTERIE_EXCHANGE_INTERVAL_MS: config.exchangeIntervalMs,
    COTERIE_SUSPICION_SUSPECT_AFTER_MS: suspicion.suspectAfterMs,
    COTERIE_SUSPICION_DOWN_AFTER_MS: suspicion.downAfterMs,
  };
  return Object.fromEntries(Object.entries(periods).map(([name, ms]) => [name, `${ms * factor}`]));
};

const servedThroughKills = async (
  nodes: Nodes,
  kills: number,
  tell: (line: string) => void,
): Promise<Tally> => {
  const tally = { operations: 0, failed: 0, slowestMs: 0 };
  const client = connect(nodes.addresses.slice(0, SEEDS));
  const over = new AbortController();
  const load = (async (): Promise<void> => {
    while (!over.signal.aborted) {
      await operate(client, tally);
      await pause(BETWEEN_OPERATIONS_MS);
    }
  })();
  try {
    for (let kill = 0; kill < kills; kill++) {
      const victim = Math.floor((kill * nodes.addresses.length) / kills);
      nodes.kill(victim);
      await pause(DEAD_MS);
      nodes.launch(victim);
      await nodes.listening(victim);
      await nodes.healthy([nodes.addresses[victim]!]);
      tell(`kill ${kill + 1}: ${JSON.stringify(tally)}`);
    }
  } finally {
    over.abort();
    await load;
    await client.close();
  }
  await nodes.healthy();
  return tally;
};

const operate = async (client: Client, tally: Tally): Promise<void> => {
  const key = `key${++tally.operations}`;
  const beganMs = performance.now();
  try {
    await client.put(key, key);
    const { values } = await client.get(key);
    if (new TextDecoder().decode(values[0]) !== key) tally.failed += 1;
  } catch {
    tally.failed += 1;
  }
  tally.slowestMs = Math.max(tally.slowestMs, Math.round(performance.now() - beganMs));
};
