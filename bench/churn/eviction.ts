/** `npm run bench -- eviction`: whether logins continue while a cache is flooded. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { connect } from '../../src/client/index.ts';
import { Nodes } from '../cluster/nodes.ts';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger } from '../support/flags.ts';
import { temporaryFolder } from '../support/folder.ts';
import { writeJson } from '../support/table.ts';

type Flags = Readonly<Record<'limit' | 'bytes' | 'writers' | 'written' | 'samples', number>> & {
  readonly hashes?: true;
  readonly expiring?: true;
  readonly down?: true;
  readonly json?: string;
};

const MiB = 2 ** 20;
const LOGIN_MS = 200;
const DAY_SECONDS = 86_400;
const EXPIRING_MS = 1000;
/** The share of the keys that are still there is estimated from so many. */
const PROBES = 500;

const flags = wakefulCommand('npm run bench -- eviction')
  .description('Writers flood an evict prefix on three nodes, while five users per second log in.')
  .option('--limit <MiB>', 'replica.evictBytes', positiveInteger, 100)
  .option('--bytes <count>', 'of each cached value', positiveInteger, 50_000)
  .option('--writers <count>', 'that each wait for their last write', positiveInteger, 12)
  .option('--written <MiB>', 'of cached values in all', positiveInteger, 1000)
  .option('--samples <count>', 'rows of the table', positiveInteger, 10)
  .option('--hashes', 'write each value as the field of a hash')
  .option('--expiring', 'beside each value, write one that is not cached and lives for a second')
  .option('--down', 'kill one node first')
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<Flags>();

const folder = temporaryFolder('eviction');
const value = Buffer.alloc(flags.bytes, 'v');
const living = flags.down ? 2 : 3;
const counts = { sent: 0, refused: 0, failed: 0, logins: 0, failedLogins: 0, loginMsMax: 0 };

const keyAt = (at: number): string => `cache:page:${String(at).padStart(14, '0')}`;

const write = async (redis: Redis, at: number): Promise<void> => {
  try {
    if (flags.expiring) await redis.set(`brief:${at}`, value, 'PX', EXPIRING_MS);
    if (flags.hashes) await redis.hset(keyAt(at), 'body', value);
    else await redis.set(keyAt(at), value, 'EX', DAY_SECONDS);
  } catch (error) {
    counts[String(error).includes('cache is full') ? 'refused' : 'failed'] += 1;
  }
};

/** Stores a session, and reads it and the first one back. */
const logIn = async (redis: Redis): Promise<void> => {
  const [at, begunMs] = [counts.logins++, performance.now()];
  try {
    await redis.set(`session:${at}`, 's'.repeat(300), 'EX', DAY_SECONDS);
    if ((await redis.exists(`session:${at}`, 'session:0')) !== 2) counts.failedLogins += 1;
  } catch {
    counts.failedLogins += 1;
  }
  counts.loginMsMax = Math.max(counts.loginMsMax, performance.now() - begunMs);
};

const presentShare = async (redis: Redis, from: number, to: number): Promise<number> => {
  const keys = Array.from({ length: PROBES }, (_, i) =>
    keyAt(Math.floor(from + (i * (to - from)) / PROBES)),
  );
  return (await redis.exists(...keys)) / PROBES;
};

const rounded = (share: number): number => Math.round(100 * share) / 100;

const run = async (nodes: Nodes): Promise<readonly object[]> => {
  const urls = nodes.redisUrls.slice(0, living);
  const writers = Array.from({ length: flags.writers }, (_, i) => new Redis(urls[i % living]!));
  const users = new Redis(urls[0]!);
  const dbs = nodes.addresses.slice(0, living).map((url) => connect(url, { addresses: 'given' }));
  const limitBytes = flags.limit * MiB;
  const rows: object[] = [];
  let timer: NodeJS.Timeout | undefined;
  try {
    // Typed keys are a cluster feature, which is enabled only while all nodes are up.
    await logIn(users);
    if (flags.down) await nodes.end(2, 'SIGKILL');
    timer = setInterval(() => void logIn(users), LOGIN_MS);
    for (let sample = 1; sample <= flags.samples; sample++) {
      const [before, begunMs, cpuBefore] = [counts.sent, performance.now(), nodes.cpu.seconds];
      const until = (sample * flags.written * MiB) / flags.samples / flags.bytes;
      await Promise.all(
        writers.map(async (redis) => {
          while (counts.sent < until) await write(redis, counts.sent++);
        }),
      );
      const seconds = (performance.now() - begunMs) / 1000;
      const cpuMs = (1000 * (nodes.cpu.seconds - cpuBefore)) / (counts.sent - before);
      const reports = await Promise.all(dbs.map(async (db) => (await db.status()).eviction!));
      const files = dbs.map((_, i) => statSync(join(folder.path, `n${i + 1}`, 'coterie.mdb')).size);
      const { sent, refused, failed, logins, failedLogins, loginMsMax } = counts;
      const newest = Math.min(sent, limitBytes / 10 / flags.bytes);
      rows.push({
        sent,
        'sent/s': Math.round((sent - before) / seconds),
        refused,
        failed,
        'cpuMs/write': rounded(cpuMs),
        evicted: reports.reduce((sum, { evicted }) => sum + evicted, 0),
        logins,
        failedLogins,
        loginMsMax: Math.round(loginMsMax),
        'used/limit': rounded(Math.max(...reports.map((it) => it.usedBytes)) / limitBytes),
        'file/limit': rounded(Math.max(...files) / limitBytes),
        'values/limit': rounded(
          ((await presentShare(users, 0, sent)) * sent * flags.bytes) / limitBytes,
        ),
        newestKept: rounded(await presentShare(users, sent - newest, sent)),
      });
      console.error(JSON.stringify(rows.at(-1)));
    }
    return rows;
  } finally {
    clearInterval(timer);
    await sleep(LOGIN_MS);
    for (const redis of [...writers, users]) redis.disconnect();
    await Promise.all(dbs.map((db) => db.close()));
  }
};

try {
  const nodes = await Nodes.start({
    nodes: 3,
    dir: folder.path,
    redisPorts: await freePorts(3),
    flags: ['--defaults', 'cache:=evict', '--replica-evict-bytes', `${flags.limit}MiB`],
  });
  const rows = await run(nodes).finally(() => nodes.stop());
  console.table(rows);
  if (flags.json !== undefined) writeJson(flags.json, { options: flags, rows });
} finally {
  folder.remove();
}
