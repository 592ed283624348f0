/** `npm run bench -- age`: what deploys add to a typed key, and what commands on an old one cost. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Option } from 'commander';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { connect } from '../../src/client/index.ts';
import { bytesOfString } from '../../src/core/base/ids.ts';
import type { Explained } from '../../src/node/clients/admin/operator-commands.ts';
import { CLI, Nodes } from '../cluster/nodes.ts';
import { connectionTo } from '../peers/valkey.ts';
import { wakefulCommand } from '../support/awake.ts';
import { chosen } from '../support/chosen.ts';
import { positiveInteger } from '../support/flags.ts';
import { temporaryFolder } from '../support/folder.ts';
import { figure, markdownTable } from '../support/markdown.ts';
import { Probes } from '../support/probes.ts';
import { reportFailure } from '../support/processes.ts';
import { writeJson } from '../support/table.ts';
import { CASES, KEY } from './cases.ts';
import type { Case } from './cases.ts';
import { deployed } from './deploys.ts';
import type { Deployed } from './deploys.ts';
import { bundleOf, writeBackup } from './old-states.ts';

type Flags = {
  readonly part?: 'deploys' | 'states';
  readonly deploys: number;
  readonly kill?: true;
  readonly only?: string;
  readonly profile?: string;
  readonly json?: string;
};

type Served = {
  readonly key: string;
  readonly bytes: number;
  readonly command: string;
  readonly tookMs: number;
  readonly stallMs: number;
  /** The text is `right`, or says what was wrong with the answer. */
  readonly answer: string;
};

const NODES = 3;
const STALL_MS_MAX = 500;
/** From this deploy on, clean ones must add no writer. */
const STEADY_FROM = 10;
const [AGREE_MS_MAX, POLL_MS] = [120_000, 500];

const flags = wakefulCommand('npm run bench -- age')
  .description('Simulated rolling deploys, and built states of old keys on three real nodes.')
  .addOption(new Option('--part <name>', 'only that part').choices(['deploys', 'states']))
  .option('--deploys <count>', 'simulated deploys', positiveInteger, 200)
  .option('--kill', 'the deploys kill each node, instead of stopping it cleanly')
  .option('--only <text>', 'the old keys with this in their name')
  .option('--profile <dir>', 'each node leaves a CPU profile there')
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<Flags>();

const simulate = (): readonly Deployed[] => {
  console.error(`simulating ${flags.deploys} deploys`);
  const all = [...deployed(flags.deploys, flags.kill ? 'kill' : 'stop')];
  const cells = all
    .filter(({ deploys }) => [1, STEADY_FROM, all.length].includes(deploys) || deploys % 50 === 0)
    .map(({ deploys, count, writers, bytes }) => [deploys, count, writers, bytes].map(figure));
  console.log(markdownTable(['deploys', 'count', 'writers', 'bytes'], cells));
  if (all.length > STEADY_FROM) {
    const added = all.at(-1)!.writers - all[STEADY_FROM - 1]!.writers;
    console.log(`\nwriters added after deploy ${STEADY_FROM}: ${added}\n`);
  }
  return all;
};

/** Waits until all nodes hold the same record, so that the work of replicas is measured too. */
const untilAgreed = async (nodes: Nodes): Promise<void> => {
  const hashAt = async (url: string): Promise<string> => {
    const db = await connect(url);
    const asked = db.admin('key.explain', { key: bytesOfString(KEY) });
    return ((await asked.finally(() => db.close())) as Explained).hash;
  };
  for (let ms = 0; ms < AGREE_MS_MAX; ms += POLL_MS) {
    await sleep(POLL_MS);
    if (new Set(await Promise.all(nodes.addresses.map(hashAt))).size === 1) return;
  }
  throw new Error('the nodes did not come to hold the same record');
};

const serve = async ({ name: key, build, steps }: Case): Promise<readonly Served[]> => {
  const [folder, probes] = [temporaryFolder('age'), new Probes('longestStallMs')];
  const closers: (() => unknown)[] = [folder.remove, () => probes.remove()];
  try {
    const [backup, bundle] = [join(folder.path, 'backup'), bundleOf(build(), Date.now())];
    await writeBackup(backup, KEY, bundle);
    const nodes = await Nodes.start({
      nodes: NODES,
      profileDir: flags.profile,
      redisPorts: await freePorts(NODES),
      settings: probes.settings,
    });
    closers.push(() => nodes.stop());
    const url = nodes.addresses[0]!;
    await promisify(execFile)(process.execPath, [CLI, 'restore', backup, '--url', url]);
    await untilAgreed(nodes);
    // After a restart no segment is in a node's cache.
    for (let at = 0; at < NODES; at++) await nodes.end(at);
    for (let at = 0; at < NODES; at++) nodes.launch(at);
    await nodes.healthy();
    const [redis, db] = [connectionTo(nodes.redisUrls[0]!), await connect(url)];
    closers.push(
      () => redis.disconnect(),
      () => db.close(),
    );
    await redis.incr('another');
    const rows: Served[] = [];
    for (const { name: command, times = 1, run } of steps) {
      await probes.take(nodes);
      await sleep(POLL_MS);
      const timesMs: number[] = [];
      let answer = 'right';
      for (let nth = 1; nth <= times && answer === 'right'; nth++) {
        const beganMs = performance.now();
        answer = await run(redis, nth, db).then(
          () => 'right',
          (error: Error) => error.message.replace(/\s+/g, ' ').slice(0, 70),
        );
        timesMs.push(performance.now() - beganMs);
      }
      await untilAgreed(nodes);
      const tookMs = timesMs.toSorted((a, b) => a - b)[timesMs.length >> 1]!;
      const stallMs = Math.max(...(await probes.take(nodes)));
      console.error(`  ${command}: ${figure(tookMs)} ms, stalled ${figure(stallMs)} ms, ${answer}`);
      rows.push({ key, bytes: bundle.length, command, tookMs, stallMs, answer });
      // The later steps expect this one to have been applied.
      if (answer !== 'right') break;
    }
    return rows;
  } finally {
    for (const close of closers.toReversed()) await close();
  }
};

const serveAll = async (cases: readonly Case[]): Promise<readonly Served[]> => {
  const rows: Served[] = [];
  for (const [at, each] of cases.entries()) {
    console.error(`${at + 1} of ${cases.length}: ${each.name}`);
    await serve(each).then((served) => rows.push(...served), reportFailure);
  }
  const cells = rows.map(({ key, bytes, command, tookMs, stallMs, answer }) => [
    key,
    figure(bytes),
    command,
    figure(tookMs),
    figure(Math.round(stallMs)),
    answer,
  ]);
  const heading = ['key', 'bytes', 'command', 'took, ms', 'longest stall, ms', 'answer'];
  console.log(markdownTable(heading, cells));
  const missed = rows.filter(({ answer, stallMs }) => answer !== 'right' || stallMs > STALL_MS_MAX);
  console.log(
    `\nfailed, or stalled a node for over ${STALL_MS_MAX} ms: ${missed.length} of ${rows.length}`,
  );
  return rows;
};

try {
  const cases = chosen(CASES, ({ name }) => name, flags.only);
  const deploys = flags.part === 'states' ? [] : simulate();
  const served = flags.part === 'deploys' ? [] : await serveAll(cases);
  if (flags.json !== undefined) writeJson(flags.json, { options: flags, deploys, served });
} catch (error) {
  await reportFailure(error);
}
