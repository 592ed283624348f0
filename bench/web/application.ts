/** The process of one Express application. It also sends the bursts. */
import { once } from 'node:events';
import type { Server, ServerResponse } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { SessionStoreOptions } from '../../src/client/express-session.ts';
import { HOST } from '../peers/system.ts';
import { answerQuestions } from '../support/worker.ts';
import { BURSTS, KEYS, UNIFORM, keyAt, keysOfPage } from './cases.ts';
import { openerOf } from './stores.ts';
import type { Reads, Store, Way } from './stores.ts';

/** The answer to `start` is a port, to `burst` its time in ms, and to `uniform` a count of reads. */
export type Question =
  | { readonly type: 'start'; readonly way: Way; readonly packages: string }
  | { readonly type: 'uniform'; readonly isCached: boolean; readonly forMs: number }
  | { readonly type: 'burst'; readonly name: string; readonly clients: number };

type Visit = { readonly session: { views?: number } };

const DAY_MS = 86_400_000;
const READERS = 32;
const stores: Store[] = [];
let open: () => Store;
let smallCache: Reads | undefined;

const show = ({ session }: Visit, response: ServerResponse): void => {
  response.statusCode = session.views ? 200 : 401;
  response.end(`${session.views} views`);
};

const start = async (way: Way, packages: string): Promise<number> => {
  const required = createRequire(join(packages, 'package.json'));
  open = await openerOf(way, required);
  const store = (stores[0] = open());
  const sessions = async (options: SessionStoreOptions): Promise<unknown> =>
    required('express-session')({
      store: await store.sessions(options),
      secret: 'benchmark',
      resave: false,
      saveUninitialized: false,
      cookie: { maxAge: DAY_MS },
    });
  const [app, usual] = [required('express')(), await sessions({})];
  app.get('/view', usual, show);
  app.get('/renew', await sessions({ touchAfterMs: 0 }), show);
  app.get('/change', usual, ({ session }: Visit, response: ServerResponse) => {
    session.views = (session.views ?? 0) + 1;
    response.end(`${session.views} views`);
  });
  let page = 0;
  const items = (reads: Reads) => (_: Visit, response: ServerResponse) =>
    reads.getMany(keysOfPage(page++)).then(
      () => response.end('30 items'),
      () => response.writeHead(503).end(),
    );
  app.get('/items', items(store));
  app.get('/cached-items', items(store.cached(KEYS) ?? store));
  const server: Server = app.listen(0, HOST);
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
};

const burst = async (name: string, clients: number): Promise<number> => {
  const { calls, call } = BURSTS.find((each) => each.name === name)!;
  const beganMs = performance.now();
  const results = await Promise.allSettled(
    Array.from({ length: calls }, (_, at) => call((stores[at % clients] ??= open()), at)),
  );
  const failed = results.find((each) => each.status === 'rejected');
  if (failed !== undefined) throw failed.reason;
  return performance.now() - beganMs;
};

const uniform = async (isCached: boolean, forMs: number): Promise<number> => {
  smallCache ??= stores[0]!.cached(UNIFORM.keysMax);
  const { get } = (isCached && smallCache) || stores[0]!;
  const endMs = performance.now() + forMs;
  let reads = 0;
  const read = async (): Promise<void> => {
    for (; performance.now() < endMs; reads++) await get(keyAt(Math.floor(Math.random() * KEYS)));
  };
  await Promise.all(Array.from({ length: READERS }, read));
  return reads;
};

answerQuestions((question: Question) => {
  if (question.type === 'start') return start(question.way, question.packages);
  if (question.type === 'uniform') return uniform(question.isCached, question.forMs);
  return burst(question.name, question.clients);
});
