/** The process of one Express application. It also sends the bursts. */
import { once } from 'node:events';
import type { Server, ServerResponse } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { SessionStoreOptions } from '../../src/client/express-session.ts';
import { HOST } from '../peers/system.ts';
import { answerQuestions } from '../support/worker.ts';
import { BURSTS, keysOfPage } from './cases.ts';
import { openerOf } from './stores.ts';
import type { Store, Way } from './stores.ts';

/** The answer to `start` is a port, and that to `burst` its time in ms. */
export type Question =
  | { readonly type: 'start'; readonly way: Way; readonly packages: string }
  | { readonly type: 'burst'; readonly name: string; readonly clients: number };

type Visit = { readonly session: { views?: number } };

const DAY_MS = 86_400_000;
const stores: Store[] = [];
let open: () => Store;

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
  app.get('/items', (_: Visit, response: ServerResponse) =>
    store.getMany(keysOfPage(page++)).then(
      () => response.end('30 items'),
      () => response.writeHead(503).end(),
    ),
  );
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

answerQuestions((question: Question) =>
  question.type === 'start'
    ? start(question.way, question.packages)
    : burst(question.name, question.clients),
);
