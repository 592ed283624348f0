/** `npm run bench -- churn`: whether short-lived keys give their room back. */
import { readdirSync, statSync, statfsSync } from 'node:fs';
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

type Flags = Readonly<Record<'rate' | 'seconds' | 'samples' | 'ttlMs' | 'horizonMs', number>> & {
  readonly keys?: number;
  readonly bytes?: number;
  readonly room?: number;
  readonly down?: true;
  readonly program?: string;
  readonly json?: string;
};

const IN_FLIGHT_MAX = 256;
const TICK_MS = 20;

const flags = wakefulCommand('npm run bench -- churn')
  .description('Short-lived keys on three nodes: half by SET PX, half by INCR and PEXPIRE.')
  .option('--rate <count>', 'new keys a second, if the nodes keep up', positiveInteger, 300)
  .option('--seconds <count>', 'of the run', positiveInteger, 360)
  .option('--samples <count>', 'rows of the table', positiveInteger, 12)
  .option(
    '--keys <count>',
    'write only so many, which all expire --ttl-ms after the start',
    positiveInteger,
  )
  .option('--ttl-ms <ms>', 'of each key', positiveInteger, 5000)
  .option('--horizon-ms <ms>', 'the retry horizon and the scan interval', positiveInteger, 10_000)
  .option('--bytes <count>', 'write only by SET, with values of this size', positiveInteger)
  .option('--room <MB>', 'for each running node, with default horizons', positiveInteger)
  .option('--down', 'kill one node first')
  .option('--program <file>', 'the command of another build')
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<Flags>();

const folder = temporaryFolder('churn');

const settingsOf = ({ room, down, horizonMs }: Flags): Record<string, string> => {
  if (room !== undefined) {
    const { bavail, bsize } = statfsSync(folder.path);
    return { COTERIE_REPLICA_FREE_BYTES_MIN: `${bavail * bsize - (down ? 2 : 3) * room * 1e6}` };
  }
  return {
    COTERIE_REPLICA_RETRY_HORIZON_MS: `${horizonMs}`,
    COTERIE_REPLICA_WRITTEN_AT_AHEAD_MS: '1000',
    COTERIE_REAP_SCAN_INTERVAL_MS: `${horizonMs}`,
    COTERIE_REAP_INTERVAL_MS: '2000',
    COTERIE_REAP_FENCE_DELAY_MS: '1000',
  };
};

const value = 'v'.repeat(flags.bytes ?? 100);

const write = (redis: Redis, at: number, ttlMs: number): Promise<unknown> => {
  const key = `churn:${String(at).padStart(14, '0')}`;
  if (flags.bytes !== undefined || at % 2 === 0) return redis.set(key, value, 'PX', ttlMs);
  return redis.incr(key).then(() => redis.pexpire(key, ttlMs));
};

const megabytesIn = (dir: string): number => {
  const bytes = readdirSync(dir).reduce((sum, file) => sum + statSync(join(dir, file)).size, 0);
  return Math.round(bytes / 1e5) / 10;
};

/** Returns samples of the first node, which holds every key. */
const run = async (nodes: Nodes): Promise<readonly object[]> => {
  const redis = new Redis(nodes.redisUrls[0]!);
  const urls = nodes.addresses.slice(0, flags.down ? 2 : 3);
  const dbs = urls.map((url) => connect(url, { addresses: 'given' }));
  const rows: object[] = [];
  const open = new Set<Promise<unknown>>();
  let [sent, stored, failed] = [0, 0, 0];
  try {
    // Typed keys are a cluster feature, which is enabled only while all nodes are up.
    await redis.del('churn');
    if (flags.down) await nodes.end(2, 'SIGKILL');
    const begunMs = performance.now();
    let before = { atMs: begunMs, stored: 0, reaped: 0, swept: 0 };
    for (let sample = 1; sample <= flags.samples; sample++) {
      const until = (sample * flags.seconds) / flags.samples;
      for (let seconds = 0; seconds < until;) {
        await sleep(TICK_MS);
        seconds = Math.min(until, (performance.now() - begunMs) / 1000);
        const due = Math.min(seconds * flags.rate, flags.keys ?? Infinity);
        const ttlMs = Math.max(1, flags.ttlMs - (flags.keys ? Math.round(1000 * seconds) : 0));
        while (sent < due && open.size < IN_FLIGHT_MAX) {
          const written: Promise<unknown> = write(redis, sent++, ttlMs)
            .then(
              () => stored++,
              () => failed++,
            )
            .then(() => open.delete(written));
          open.add(written);
        }
      }
      await Promise.all(open);
      const reports = await Promise.all(dbs.map(async (db) => (await db.status()).reaping));
      const { reaped } = reports[0]!;
      const swept = reports.reduce((sum, { expired = 0 }) => sum + expired, 0);
      const fileMB = megabytesIn(join(folder.path, 'n1'));
      const atMs = performance.now();
      const perSecond = (count: number): number =>
        Math.round((1000 * count) / (atMs - before.atMs));
      rows.push({
        second: Math.round((atMs - begunMs) / 1000),
        'stored/s': perSecond(stored - before.stored),
        'swept/s': perSecond(swept - before.swept),
        'reaped/s': perSecond(reaped - before.reaped),
        failed,
        held: stored - reaped,
        fileMB,
      });
      before = { atMs, stored, reaped, swept };
      console.error(`${Math.round(until)} of ${flags.seconds} s`);
    }
    return rows;
  } finally {
    redis.disconnect();
    await Promise.all(dbs.map((db) => db.close()));
  }
};

try {
  const nodes = await Nodes.start({
    nodes: 3,
    dir: folder.path,
    redisPorts: await freePorts(1),
    settings: settingsOf(flags),
    ...(flags.program === undefined ? {} : { program: flags.program }),
  });
  const rows = await run(nodes).finally(() => nodes.stop());
  console.table(rows);
  if (flags.json !== undefined) writeJson(flags.json, { options: flags, rows });
} finally {
  folder.remove();
}
