/** The process of the clients. They all start at one server. */
import { randomBytes, randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { IOptions } from 'etcd3';
import { sentinelClientOf } from '../cluster/sentinel.ts';
import { CoterieClient } from '../peers/coterie.ts';
import { clientOf } from '../peers/etcd.ts';
import { answerQuestions } from '../support/worker.ts';
import { nowMs, openLoop } from './open-loop.ts';
import type { Request, Sample } from './open-loop.ts';

export type Load = {
  readonly system: 'coterie' | 'etcd';
  readonly addresses: readonly string[];
  /** The Redis ports, in the order in which the Redis clients try them. */
  readonly sentinels?: readonly string[];
  readonly rate: number;
  readonly valueBytes: number;
  /** Seconds of a closed loop before the open loop begins. */
  readonly warm: number;
  /** Whether each kind of request is reported by itself, as for a slow node. */
  readonly slow?: boolean | undefined;
};

export type Question = { readonly type: 'start'; readonly load: Load } | { readonly type: 'stop' };

const KEYS = 1000;
const WARM_IN_FLIGHT = 8;

/** A read asks for the key that was written half a pass over the keys ago. */
const requestOf = (
  client: string,
  command: string,
  send: (key: string) => Promise<unknown>,
): Request => {
  const isWrite = command.toLowerCase() !== 'get';
  const keyOf = (round: number): string => `${client}:${(round + (isWrite ? 0 : KEYS / 2)) % KEYS}`;
  return { client, command, isWrite, send: (round) => send(keyOf(round)) };
};

const coterieRequests = (
  { addresses, sentinels = [] }: Load,
  value: Buffer,
): readonly Request[] => {
  const native = new CoterieClient(addresses);
  const [plain, counting] = [sentinelClientOf(sentinels), sentinelClientOf(sentinels)];
  const claimed: string[] = [];
  const claim = async (key: string): Promise<void> => {
    await native.db.put(key, value, { ifAbsent: true });
    claimed.push(key);
  };
  return [
    requestOf('native', 'put', (key) => native.overwrite(key, value)),
    requestOf('strong', 'get', (key) => native.db.get(key)),
    requestOf('Redis+INCR', 'GET', (key) => counting.getBuffer(key)),
    requestOf('ordered', 'ifAbsent', (key) => claim(`${key}:${randomUUID()}`)),
    requestOf('Redis', 'SET', (key) => plain.set(key, value)),
    requestOf('Redis+INCR', 'INCR', (key) => counting.incr(`${key}:count`)),
    requestOf('strong', 'put', (key) => native.db.put(key, value)),
    requestOf('native', 'get', (key) => native.db.get(key)),
    requestOf('Redis+INCR', 'SET', (key) => counting.set(key, value)),
    requestOf('ordered', 'delete', (key) => native.db.delete(claimed.shift() ?? key)),
    requestOf('typed', 'set', (key) => native.db.set(key, value)),
    requestOf('Redis', 'GET', (key) => plain.getBuffer(key)),
  ];
};

const everyKind = ({ addresses }: Load, value: Buffer): readonly Request[] => {
  const native = new CoterieClient(addresses);
  const [plain, counting] = [native.connectionOf(0), native.connectionOf(1)];
  return [
    requestOf('native', 'put', (key) => native.overwrite(key, value)),
    requestOf('Redis', 'GET', (key) => plain.getBuffer(key)),
    requestOf('typed', 'set', (key) => native.db.set(key, value)),
    requestOf('Redis', 'INCR', (key) => counting.incr(`${key}:count`)),
    requestOf('native', 'get', (key) => native.db.get(key)),
    requestOf('strong', 'put', (key) => native.db.put(key, value)),
    requestOf('Redis', 'SET', (key) => plain.set(key, value)),
  ].map((request) => ({ ...request, client: `${request.client} ${request.command}` }));
};

/** Without a deadline, a request that went to a dead leader waits for the server's timeout of 7 s. */
const ETCD_TRY_MS = 500;
/** coterie's own client gives up after this time too. */
const ETCD_TIMEOUT_MS = 5000;
const ETCD_PAUSE_MS = 50;

const ETCD_OPTIONS = {
  defaultCallOptions: () => ({ deadline: Date.now() + ETCD_TRY_MS }),
  // The client's circuit breaker would refuse everything for five seconds after three errors.
  faultHandling: { host: () => ({ execute: (call: () => unknown) => call() }) },
} as unknown as Partial<IOptions>;

const retried = async (send: () => Promise<unknown>): Promise<unknown> => {
  for (const endMs = nowMs() + ETCD_TIMEOUT_MS; ; await sleep(ETCD_PAUSE_MS)) {
    try {
      return await send();
    } catch (error) {
      if (nowMs() >= endMs) throw error;
    }
  }
};

const etcdRequests = ({ addresses: [address] }: Load, value: Buffer): readonly Request[] => {
  const client = clientOf(address!, ETCD_OPTIONS);
  return [
    requestOf('etcd', 'put', (key) => retried(() => client.put(key).value(value).exec())),
    requestOf('etcd', 'get', (key) => retried(() => client.get(key).buffer())),
  ];
};

const warmUp = async (requests: readonly Request[], seconds: number): Promise<void> => {
  const endMs = nowMs() + seconds * 1000;
  const lane = async (first: number): Promise<void> => {
    for (let round = first; nowMs() < endMs; round += WARM_IN_FLIGHT) {
      await Promise.all(requests.map(({ send }) => send(round)));
    }
  };
  await Promise.all(Array.from({ length: WARM_IN_FLIGHT }, (_, first) => lane(first)));
};

const stopping = new AbortController();
let samples: Promise<readonly Sample[]> = Promise.resolve([]);

answerQuestions<Question, readonly Sample[]>(async (question) => {
  if (question.type === 'stop') {
    stopping.abort();
    return samples;
  }
  const { system, rate, valueBytes, warm, slow } = question.load;
  const requestsOf = system === 'etcd' ? etcdRequests : slow ? everyKind : coterieRequests;
  const requests = requestsOf(question.load, randomBytes(valueBytes));
  await warmUp(requests, warm);
  samples = openLoop(requests, rate, stopping.signal);
  return [];
});
