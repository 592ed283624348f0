/** Runs the other clients in a process that the heavy client cannot delay, and samples memory. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { connectionTo } from '../peers/valkey.ts';
import { anonymousMb } from '../support/processes.ts';
import { answerQuestions } from '../support/worker.ts';

export type Question =
  | { readonly type: 'start'; readonly urls: readonly string[]; readonly pids: readonly number[] }
  | { readonly type: 'stop' };

/** These figures count from the start of the last measurement. */
export type Seen = { requests: number; failures: string[]; waitMs: number; memoryMib: number };

const GET_PAUSE_MS = 10;
const SET_PAUSE_MS = 50;
const SAMPLE_PAUSE_MS = 10;
const WARM_UP_GETS = 1000;
const VALUE = 'v'.repeat(100);

let readers: readonly Redis[] | undefined;
let writer: Redis;
let seen: Seen;
let loops: readonly Promise<void>[] = [];
let isRunning = false;

const repeat = async (pauseMs: number, task: () => Promise<void> | void): Promise<void> => {
  for (;;) {
    if (!isRunning) return;
    await task();
    await sleep(pauseMs);
  }
};

const check = async (request: Promise<unknown>, expected: string): Promise<void> => {
  const reply = await request.catch((error: Error) => error.message);
  seen.requests += 1;
  if (reply !== expected) seen.failures.push(String(reply));
};

const get = async (redis: Redis): Promise<void> => {
  const beganMs = performance.now();
  await check(redis.get('read'), VALUE);
  seen.waitMs = Math.max(seen.waitMs, performance.now() - beganMs);
};

const sample = (pid: number): void => {
  try {
    seen.memoryMib = Math.max(seen.memoryMib, anonymousMb(pid));
  } catch {
    // The node has died, which the benchmark reports.
  }
};

const open = async (urls: readonly string[]): Promise<readonly Redis[]> => {
  writer = connectionTo(urls[0]!);
  await writer.set('read', VALUE);
  const connections = urls.map(connectionTo);
  const warmUp = async (redis: Redis): Promise<void> => {
    for (let at = 0; at < WARM_UP_GETS / urls.length; at++) await redis.get('read');
  };
  await Promise.all(connections.map(warmUp));
  return connections;
};

answerQuestions<Question, Seen>(async (question) => {
  if (question.type === 'stop') {
    isRunning = false;
    await Promise.all(loops);
    return seen;
  }
  readers ??= await open(question.urls);
  seen = { requests: 0, failures: [], waitMs: 0, memoryMib: 0 };
  isRunning = true;
  loops = [
    ...readers.map((redis) => repeat(GET_PAUSE_MS, () => get(redis))),
    repeat(SET_PAUSE_MS, () => check(writer.set('written', VALUE), 'OK')),
    repeat(SAMPLE_PAUSE_MS, () => question.pids.forEach(sample)),
  ];
  return seen;
});
