/** What is measured at a cold node. Each part restarts it. */
import { equal } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { keyOf } from '../cluster/jobs.ts';
import { anonymousMb } from '../support/processes.ts';
import { VALUE_BYTES } from './cold-node.ts';
import type { ColdNode } from './cold-node.ts';

/** By what they are, with their unit. */
export type Figures = Readonly<Record<string, number>>;

const [KiB, MiB] = [2 ** 10, 2 ** 20];
const EXPIRING = 3000;
/** Few enough for the file to stay cold. */
const REQUESTS = 200;
const LARGE_BYTES = 100 * KiB;

const times = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

export const afterStart = async (node: ColdNode, seconds: number): Promise<Figures> => {
  const value = new Uint8Array(VALUE_BYTES);
  // Long enough to outlive the restart.
  const ttlMs = 5000 + 300 * seconds;
  for (let from = 0; from < EXPIRING; from += 100) {
    await Promise.all(
      times(100).map((at) => node.client.put(`short${from + at}`, value, { ttlMs })),
    );
  }
  await node.restart();
  const atStart = node.readBytes;
  await sleep(1000 * seconds);
  return {
    'the file, MiB': node.fileBytes / MiB,
    'read until the node serves, MiB': atStart / MiB,
    [`then read while ${EXPIRING} keys expire, % of the file`]:
      (100 * (node.readBytes - atStart)) / node.fileBytes,
    'the same for each of them, KiB': (node.readBytes - atStart) / EXPIRING / KiB,
    'memory without pages of files, MiB': anonymousMb(node.pid),
  };
};

export const coldRequests = async (node: ColdNode, keys: number): Promise<Figures> => {
  const large = new Uint8Array(LARGE_BYTES);
  for (const at of times(REQUESTS)) await node.client.put(`large${at}`, large);
  await node.restart();
  const { client } = node;
  const get = async (key: string, bytes?: number): Promise<void> =>
    equal((await client.get(key)).values[0]?.length, bytes);
  const spread = (at: number): string => keyOf(Math.floor((at * keys) / (2 * REQUESTS)));
  const kinds: Readonly<Record<string, (at: number) => Promise<unknown>>> = {
    get: (at) => get(spread(2 * at), VALUE_BYTES),
    put: (at) => client.put(spread(2 * at + 1), 'other'),
    'get of an absent key': (at) => get(`absent${at}`),
    'get of 100 KiB': (at) => get(`large${at}`, LARGE_BYTES),
  };
  await get('first');
  const figures: Record<string, number> = {};
  for (const [kind, request] of Object.entries(kinds)) {
    const [{ faults, readBytes }, beganMs] = [node, performance.now()];
    for (const at of times(REQUESTS)) await request(at);
    figures[`a cold ${kind}: ms`] = (performance.now() - beganMs) / REQUESTS;
    figures[`a cold ${kind}: KiB read`] = (node.readBytes - readBytes) / REQUESTS / KiB;
    figures[`a cold ${kind}: faults of the main thread`] = (node.faults - faults) / REQUESTS;
  }
  return figures;
};

export const coldBackup = async (node: ColdNode): Promise<Figures> => {
  await node.restart();
  const words = [node.program, 'backup', join(node.folder.path, 'backup'), '--url', node.url];
  const beganMs = performance.now();
  await promisify(execFile)(process.execPath, words);
  return { 'a cold backup, s': (performance.now() - beganMs) / 1000 };
};
