/** `npm run bench -- eviction`: whether logins continue while a cache is flooded. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { connect } from '../../src/client/index.ts';
import { randomStream } from '../../src/sim/runtime/random.ts';
import { smallDisk } from '../../test/small-disk.ts';
import { Nodes } from '../cluster/nodes.ts';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger } from '../support/flags.ts';
import { temporaryFolder } from '../support/folder.ts';
import { whenInterrupted } from '../support/processes.ts';
import { writeJson } from '../support/table.ts';

type Flags = Readonly<Record<'limit' | 'bytes' | 'writers' | 'written' | 'samples', number>> & {
  readonly nodes: number;
  readonly bytesMax?: number;
  readonly rate?: number;
  readonly purge?: number;
  readonly disk?: number;
  readonly hashes?: true;
  readonly expiring?: true;
  readonly down?: true;
  readonly json?: string;
};

const MiB = 2 ** 20;
const LOGIN_MS = 200;
const SESSIONS = 100;
const DAY_SECONDS = 86_400;
const EXPIRING_MS = 1000;
/** The share of the keys that are still there is estimated from so many. */
const PROBES = 500;

const flags = wakefulCommand('npm run bench -- eviction')
  .description('Writers flood an evict prefix while five users per second log in.')
  .option('--limit <MiB>', 'replica.evictBytes', positiveInteger, 100)
  .option('--bytes <count>', 'of each cached value', positiveInteger, 50_000)
  .option('--bytes-max <count>', 'mix sizes up to this, evenly on a log scale', positiveInteger)
  .option('--nodes <count>', 'in the cluster', positiveInteger, 3)
  .option('--rate <count>', 'of cached values per second (default: no limit)', positiveInteger)
  .option('--purge <seconds>', 'let tombstones be purged after this time', positiveInteger)
  .option('--disk <MiB>', 'give each node a tmpfs of this size (needs root)', positiveInteger)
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
const { bytesMax = flags.bytes } = flags;
const largest = Buffer.alloc(bytesMax, 'v');
const spread = Math.log(bytesMax / flags.bytes);
const meanBytes = spread === 0 ? flags.bytes : (bytesMax - flags.bytes) / spread;
const sizes = randomStream(1, 'sizes');
const living = flags.nodes - (flags.down ? 1 : 0);
const counts = { sent: 0, refused: 0, failed: 0, logins: 0, failedLogins: 0, loginMsMax: 0 };

const disks = new Map<string, Awaited<ReturnType<typeof smallDisk>>>();

const removeDisks = async (): Promise<void> => {
  for (const disk of disks.values()) await disk[Symbol.asyncDispose]();
};
const uninterrupted = whenInterrupted(removeDisks);

const dataDirOf = (id: string): string => join(disks.get(id)?.root ?? folder.path, id);

/** A tombstone rests for the first two settings together, and then waits for the next scan. */
const purgeFlags = (seconds: number): readonly string[] => [
  `--replica-retry-horizon-ms=${500 * seconds}`,
  `--replica-written-at-ahead-ms=${500 * seconds}`,
  `--reap-scan-interval-ms=${500 * seconds}`,
];

const keyAt = (at: number): string => `cache:page:${String(at).padStart(14, '0')}`;

const write = async (redis: Redis, at: number): Promise<void> => {
  const value = largest.subarray(0, Math.round(flags.bytes * Math.exp(spread * sizes.fraction())));
  try {
    if (flags.expiring) await redis.set(`brief:${at}`, value, 'PX', EXPIRING_MS);
    if (flags.hashes) await redis.hset(keyAt(at), 'body', value);
    else await redis.set(keyAt(at), value, 'EX', DAY_SECONDS);
  } catch (error) {
    counts[String(error).includes('cache is full') ? 'refused' : 'failed'] += 1;
  }
};

/** Stores a session, reads it and the first one back, and deletes an earlier one. */
const logIn = async (redis: Redis): Promise<void> => {
  const [at, begunMs] = [counts.logins++, performance.now()];
  try {
    await redis.set(`session:${at}`, 's'.repeat(300), 'EX', DAY_SECONDS);
    if ((await redis.exists(`session:${at}`, 'session:0')) !== 2) counts.failedLogins += 1;
    if (at > SESSIONS) await redis.del(`session:${at - SESSIONS}`);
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
    if (flags.down) await nodes.end(living, 'SIGKILL');
    timer = setInterval(() => void logIn(users), LOGIN_MS);
    for (let sample = 1; sample <= flags.samples; sample++) {
      const [before, begunMs, cpuBefore] = [counts.sent, performance.now(), nodes.cpu.seconds];
      const until = (sample * flags.written * MiB) / flags.samples / meanBytes;
      await Promise.all(
        writers.map(async (redis) => {
          while (counts.sent < until) {
            const at = counts.sent++;
            const dueMs = begunMs + (1000 * (at - before)) / (flags.rate ?? Infinity);
            if (dueMs > performance.now()) await sleep(dueMs - performance.now());
            await write(redis, at);
          }
        }),
      );
      const seconds = (performance.now() - begunMs) / 1000;
      const cpuMs = (1000 * (nodes.cpu.seconds - cpuBefore)) / (counts.sent - before);
      const statuses = await Promise.all(dbs.map((db) => db.status()));
      const reports = statuses.map(({ eviction }) => eviction!);
      const files = dbs.map((_, i) => statSync(join(dataDirOf(`n${i + 1}`), 'coterie.mdb')).size);
      const { sent, refused, failed, logins, failedLogins, loginMsMax } = counts;
      const newest = Math.min(sent, limitBytes / 10 / meanBytes);
      rows.push({
        sent,
        'sent/s': Math.round((sent - before) / seconds),
        refused,
        failed,
        'cpuMs/write': rounded(cpuMs),
        evicted: reports.reduce((sum, { evicted }) => sum + evicted, 0),
        purged: statuses[0]!.reaping.reaped,
        logins,
        failedLogins,
        loginMsMax: Math.round(loginMsMax),
        'used/limit': rounded(Math.max(...reports.map((it) => it.usedBytes)) / limitBytes),
        'file/limit': rounded(Math.max(...files) / limitBytes),
        'values/limit': rounded(
          ((await presentShare(users, 0, sent)) * sent * meanBytes) / limitBytes,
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
  for (let at = 1; flags.disk !== undefined && at <= flags.nodes; at++)
    disks.set(`n${at}`, await smallDisk(flags.disk));
  const nodes = await Nodes.start({
    nodes: flags.nodes,
    dir: folder.path,
    redisPorts: await freePorts(flags.nodes),
    within: (id, command) => command.with(command.indexOf('--data') + 1, dataDirOf(id)),
    flags: [
      '--defaults',
      'cache:=evict',
      '--replica-evict-bytes',
      `${flags.limit}MiB`,
      ...(flags.purge === undefined ? [] : purgeFlags(flags.purge)),
    ],
  });
  const rows = await run(nodes).finally(() => nodes.stop());
  console.table(rows);
  if (flags.json !== undefined) writeJson(flags.json, { options: flags, rows });
} finally {
  uninterrupted();
  await removeDisks();
  folder.remove();
}
