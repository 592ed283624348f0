/** Generates the load of one system. Each has its own process, so no client slows another. */
import { randomBytes } from 'node:crypto';
import { answerQuestions } from '../support/worker.ts';
import { CASES } from './cases.ts';
import { closedLoop } from './closed-loop.ts';
import type { Played } from './closed-loop.ts';

export type Data = { readonly keys: number; readonly valueBytes: number };

type Load = {
  readonly type: 'load';
  readonly system: string;
  readonly data: Data;
  readonly addresses: readonly string[];
};
type Prepare = { readonly type: 'prepare'; readonly name: string; readonly inFlight: number };
type Play = Omit<Prepare, 'type'> & { readonly type: 'play'; readonly seconds: number };

export type Question = Load | Prepare | Play;
export type Answer = { readonly skipped?: string; readonly played?: Played };

const PRELOAD_IN_FLIGHT = 64;

let client: unknown;
let keys: readonly string[] = [];
let value = Buffer.alloc(0);
let requestCount = 0;

const load = async ({ system: name, addresses, data }: Load): Promise<Answer> => {
  const { system } = CASES.find((each) => each.system.name === name)!;
  client = system.connect(addresses);
  // Random names, so that the rotation does not walk through a B-tree in order.
  keys = Array.from({ length: data.keys }, () => `key:${randomBytes(8).toString('hex')}`);
  value = randomBytes(data.valueBytes);
  const unwritten = keys.values();
  const write = async (): Promise<void> => {
    for (const key of unwritten) await system.preload(client, key, value);
  };
  await Promise.all(Array.from({ length: PRELOAD_IN_FLIGHT }, write));
  return {};
};

answerQuestions<Question, Answer>(async (question) => {
  if (question.type === 'load') return load(question);
  const { run, prepare, check, skip } = CASES.find(({ name }) => name === question.name)!;
  if (question.type === 'prepare') {
    const skipped = await skip?.(client, question.inFlight);
    if (skipped !== undefined) return { skipped };
    await prepare?.(client);
    return {};
  }
  const played = await closedLoop(question.inFlight, question.seconds, (lane) =>
    run(client, { key: keys[requestCount++ % keys.length]!, value, lane }),
  );
  await check?.(client);
  return { played };
});
