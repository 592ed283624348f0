/** `npm run bench -- pubsub`: how soon a message arrives, and how many do, beside Valkey. */
import { once } from 'node:events';
import { coterie } from '../peers/coterie.ts';
import type { Servers } from '../peers/system.ts';
import { connectionTo, valkey } from '../peers/valkey.ts';
import { wakefulCommand } from '../support/awake.ts';
import { positiveNumber } from '../support/flags.ts';
import { figure, markdownTable } from '../support/markdown.ts';
import { median } from '../support/numbers.ts';
import { writeJson } from '../support/table.ts';
import { SUBSCRIBERS, deliveriesPerSecond } from './fan-out.ts';

type Case = readonly [title: string, measure: () => Promise<number>];

/** The cases take turns, after a round that warms the servers up. */
const ROUNDS = 3;
const PAYLOAD = Buffer.alloc(100, 'm');
const KEYS = 10_000;

const flags = wakefulCommand('npm run bench -- pubsub')
  .description('Messages of 100 bytes on three nodes, and on a Valkey primary with two replicas.')
  .option('--seconds <seconds>', 'for each case, in each round', positiveNumber, 3)
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<{ readonly seconds: number; readonly json?: string }>();

/** `task` returns when the event that is measured took place. */
const medianMs = async (task: () => Promise<number>): Promise<number> => {
  const times: number[] = [];
  const endMs = performance.now() + flags.seconds * 1000;
  for (let beganMs = performance.now(); beganMs < endMs; beganMs = performance.now()) {
    times.push((await task()) - beganMs);
  }
  return median(times);
};

const messageMs = async (urls: readonly string[]): Promise<number> => {
  const [publisher, subscriber] = [connectionTo(urls[0]!), connectionTo(urls[1]!)];
  try {
    await subscriber.subscribe('one');
    return await medianMs(async () => {
      const heard = once(subscriber, 'messageBuffer').then(() => performance.now());
      await publisher.publish('one', PAYLOAD);
      return heard;
    });
  } finally {
    publisher.disconnect();
    subscriber.disconnect();
  }
};

const casesOf = ({ version, addresses }: Servers): readonly Case[] => {
  const urls = addresses.filter((address) => address.startsWith('redis:'));
  return [
    [`${version}: a message to another node, p50 ms`, () => messageMs(urls)],
    [
      `${version}: deliveries a second to ${SUBSCRIBERS} subscribers, none lost`,
      () => deliveriesPerSecond(urls, PAYLOAD, flags.seconds),
    ],
  ];
};

const compare = async (systems: readonly Servers[]): Promise<void> => {
  const { version, addresses } = systems[0]!;
  const client = coterie.connect(addresses);
  let puts = 0;
  const put = async (): Promise<number> => {
    await client.overwrite(`key${puts++ % KEYS}`, PAYLOAD, { dw: 0 });
    return performance.now();
  };
  const cases: readonly Case[] = [
    [`${version}: a buffered put, p50 ms`, () => medianMs(put)],
    ...systems.flatMap(casesOf),
  ];
  const results = cases.map(([title]) => ({ title, rounds: [] as number[] }));
  for (let round = 0; round <= ROUNDS; round++) {
    for (const [at, [, measure]] of cases.entries()) {
      const value = await measure();
      if (round > 0) results[at]!.rounds.push(value);
    }
  }
  await client.db.close();
  const rows = results.map(({ title, rounds }) => [
    title,
    figure(median(rounds)),
    rounds.map(figure).join('; '),
  ]);
  console.log(markdownTable(['case', 'median', 'rounds'], rows));
  if (flags.json !== undefined) writeJson(flags.json, { results });
};

const running: Servers[] = [];
try {
  for (const system of [coterie, valkey]) {
    const missing = system.missing();
    if (missing === undefined) running.push(await system.start());
    else console.error(missing);
  }
  await compare(running);
} finally {
  await Promise.all(running.map((servers) => servers.stop()));
}
