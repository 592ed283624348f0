/**
 * `npm run chaos -- --minutes 10 [--seed 7] [--sites 1] [--nodes 7] [--n 3] [--only "thin line"]`: runs real
 * processes in separate network namespaces under a workload, and causes one fault after another:
 * kill -9 of one, two or all, SIGSTOP, a clean restart, nodes that join and go amid kills, a clock
 * an hour off, a pulled plug, a one-way black hole, a line too thin for its traffic, a full disk.
 * The nodes form two sites, each with its own clients, and the middle half of the run is one long cut
 * between the two. Then everything is repaired, the copies in both sites must become equal by
 * themselves, and the oracle checks what is left in each. Each site is also the home of a strong
 * prefix, whose histories must be linearizable. What follows another `--` goes to all nodes,
 * as `-- --replica-hints-max=20`. Prints one JSON line; exit 1 if an invariant is broken.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import type { Status } from '../../src/index.ts';
import { randomStream } from '../../src/sim/runtime/random.ts';
import { Nodes } from '../cluster/nodes.ts';
import { handles, residentMb, whenInterrupted } from '../support/processes.ts';
import { Network } from './network.ts';
import { judge } from './oracle.ts';
import { SiteCut } from './site-cut.ts';
import { StrongWorkload } from './strong-workload.ts';
import { Tallies } from './tallies.ts';
import { Workload } from './workload.ts';

const program = new Command('npm run bench -- chaos')
  .argument('[settings...]', 'flags for all nodes, after another --')
  .option('--minutes <count>', 'how long faults go on', '10')
  .option('--seed <number>', 'of the faults and the load', '1')
  .option('--sites <count>', '1 or 2', '2')
  .option('--nodes <count>', 'founders', '7')
  .option('--n <count>', 'copies of a key in each site', '3')
  .option('--only <faults...>', 'only these')
  .parse();
const flags = program.opts<
  Record<'minutes' | 'seed' | 'sites' | 'nodes' | 'n', string> & { only?: string[] }
>();
const seed = Number(flags.seed);
const n = Number(flags.n);
const stream = randomStream(seed, 'chaos');
const random = (): number => stream.fraction();
const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)]!;
const say = (text: string): void => void process.stderr.write(`${text}\n`);

const CLIENTS = 12;
const CALM_MS = 120_000;
const HOUR_MS = 3_600_000;
/** Strong keys are replaced as the run goes on, so its data grows. */
const DISK_MIB = 96 + Math.ceil(8 * Number(flags.minutes));
/** The addresses of the network leave room for 253 hosts. */
const NEWCOMERS = Math.min(12 + Math.ceil(Number(flags.minutes)), 253 - Number(flags.nodes));

const ids = Array.from({ length: Number(flags.nodes) }, (_, i) => `n${i + 1}`);
/** They join and go, one after the other: no id can be used again. */
const newcomers = Array.from({ length: NEWCOMERS }, (_, i) => `n${ids.length + i + 1}`);
const hosts = [...ids, ...newcomers];
const hasSites = flags.sites === '2';
if (hasSites ? ids.length < 2 * n : flags.sites !== '1') {
  say('--sites is 1 or 2, and two sites need twice as many nodes as --n');
  process.exit(2);
}
/** The founders of eu, which newcomers join, and of us; or those of the one site. */
const half = Math.ceil(ids.length / 2);
const groups = hasSites ? [ids.slice(0, half), ids.slice(half)] : [ids];
const dir = mkdtempSync(join(tmpdir(), 'coterie-chaos-'));
const network = new Network(hosts);
if (network.missing !== undefined) say(`no network faults: ${network.missing}`);
const ports = await freePorts(hosts.length);
const nodes = new Nodes(
  {
    nodes: ids.length,
    dir,
    sites: hasSites ? ids.map((_, i) => (i < half ? 'eu' : 'us')) : undefined,
    within: (id, command) => network.within(id, command),
    keepsLogs: true,
    flags: [
      `--n=${n}`,
      '--insecure',
      '--allow-faults',
      '--replica-free-bytes-min=16MiB',
      // Vectors so long that none is truncated, so that the oracle may demand everything.
      '--replica-record-vector-entries-max=1024',
      '--replica-record-seen-puts-max=1024',
      ...program.args,
    ],
  },
  network.hosts.map(({ ip }, i) => `ws://${ip}:${ports[i]}`),
);
const indexOf = (id: string): number => hosts.indexOf(id);
const urlOf = (id: string): string => nodes.addresses[indexOf(id)]!;
const footprintOf = (id: string): { readonly residentMiB: number; readonly handles: number } => {
  const pid = nodes.pids[indexOf(id)]!;
  return { residentMiB: residentMb(pid), handles: handles(pid) };
};
const urlsOfSites = groups.map((group) => group.map((id) => urlOf(id)));
const siteCut = hasSites
  ? new SiteCut(network, [
      { hosts: [...groups[0]!, ...newcomers], urls: urlsOfSites[0]! },
      { hosts: groups[1]!, urls: urlsOfSites[1]! },
    ])
  : undefined;

/** The last node gets a small disk of its own, if we may mount one. */
const small = ids.at(-1)!;
const smallDir = join(dir, small);
const hasSmallDisk = ((): boolean => {
  mkdirSync(smallDir, { recursive: true });
  try {
    const size = `size=${DISK_MIB}m`;
    execFileSync('mount', ['-t', 'tmpfs', '-o', size, 'tmpfs', smallDir]);
    return true;
  } catch (error) {
    say(`no full disk: ${(error as Error).message.split('\n')[0]}`);
    return false;
  }
})();

/** Repeats `task` with a client of the nodes at `urls` until it succeeds. */
const eventually = async (
  urls: readonly string[],
  task: (client: Client) => Promise<unknown>,
): Promise<void> => {
  const client = connect(urls, { addresses: 'given' });
  const deadlineMs = performance.now() + CALM_MS;
  try {
    for (;;) {
      try {
        await task(client);
        return;
      } catch (error) {
        if (performance.now() > deadlineMs) throw error;
        await sleep(100);
      }
    }
  } finally {
    await client.close('now');
  }
};

const statusOf = async (client: Client): Promise<Status> => client.status({ timeoutMs: 30_000 });

type Fault = { readonly name: string; run(): Promise<void> };

const pause = (): Promise<void> => sleep(2000 + random() * 5000);

const killSome = async (victims: readonly string[]): Promise<void> => {
  await Promise.all(victims.map((id) => nodes.end(indexOf(id), 'SIGKILL')));
  await sleep(500 + random() * 4000);
  for (const id of victims) nodes.launch(indexOf(id));
  await pause();
};

const changeMembers = (type: string, node: string): Promise<void> => {
  const change = {
    type,
    node,
    zone: 'default',
    weight: 1,
    yes: true,
    ...(hasSites && { site: 'eu' }),
  };
  return eventually(urlsOfSites[0]!, (client) => client.admin('membership.change', change));
};

/** A newcomer joins and goes again, while it and others are killed. */
const visit = async (way: 'leave' | 'remove'): Promise<void> => {
  const id = newcomers.shift();
  if (id === undefined) return;
  nodes.launch(indexOf(id));
  await changeMembers('join', id);
  await killSome([...ids, id]);
  if (way === 'remove') await nodes.end(indexOf(id), 'SIGKILL');
  await changeMembers(way, id);
  await killSome([pick(ids)]);
  // One that was removed and returns hands over what it holds, too.
  if (way === 'remove') nodes.launch(indexOf(id));
  await killSome([pick(ids), id]);
  await eventually([urlOf(id)], async (client) => {
    const { notes } = await statusOf(client);
    if (!notes.some((note) => note.startsWith(`${id} has left`))) throw new Error(notes.join());
  });
  await nodes.end(indexOf(id), 'SIGKILL');
};

const skewClock = (id: string, skewMs: number): Promise<void> =>
  eventually([urlOf(id)], (client) =>
    client.admin('fault.apply', { fault: { type: 'skew', skewMs } }),
  );

const others = (id: string): readonly string[] => ids.filter((other) => other !== id);

const FAULTS: readonly Fault[] = [
  { name: 'kill one', run: () => killSome([pick(ids)]) },
  {
    name: 'kill two',
    run: () => {
      const first = pick(ids);
      return killSome([first, pick(others(first))]);
    },
  },
  { name: 'kill all', run: () => killSome(ids) },
  {
    name: 'pause',
    run: async () => {
      const id = pick(ids);
      nodes.signal(indexOf(id), 'SIGSTOP');
      await pause();
      nodes.signal(indexOf(id), 'SIGCONT');
    },
  },
  {
    name: 'restart',
    run: async () => {
      const id = pick(ids);
      // An earlier fault may have killed it just now, and only a serving node can drain.
      await eventually([urlOf(id)], statusOf);
      const code = await nodes.end(indexOf(id), 'SIGTERM');
      if (code !== 0) nodes.surprises.push(`${id} drained and ended with ${code}`);
      nodes.launch(indexOf(id));
      await pause();
    },
  },
  { name: 'join and leave', run: () => visit('leave') },
  { name: 'join, removal and return', run: () => visit('remove') },
  {
    name: 'wrong clock',
    run: async () => {
      const id = pick(ids);
      await skewClock(id, pick([-HOUR_MS, HOUR_MS]));
      await pause();
      await skewClock(id, 0);
    },
  },
  ...(network.missing !== undefined
    ? []
    : [
        {
          name: 'unplug',
          run: async () => {
            const id = pick(ids);
            network.unplug(id);
            await pause();
            network.plugIn(id);
          },
        },
        {
          name: 'one-way black hole',
          run: async () => {
            const from = pick(ids);
            const to = pick(others(from));
            network.blackhole(from, to);
            await pause();
            network.open(from, to);
          },
        },
        {
          name: 'thin line',
          run: async () => {
            const id = pick(ids);
            network.thin(id);
            await pause();
            network.widen(id);
          },
        },
      ]),
  ...(!hasSmallDisk
    ? []
    : [
        {
          name: 'full disk',
          run: async () => {
            const filler = join(smallDir, 'filler');
            const { bavail, bsize } = statfsSync(smallDir);
            // Below the floor of 16 MiB, but not to the last byte.
            writeFileSync(filler, Buffer.alloc(Math.max(0, bavail * bsize - 8 * 1024 * 1024)));
            await pause();
            rmSync(filler, { force: true });
          },
        },
      ]),
];

const wanted = FAULTS.filter(({ name }) => flags.only?.includes(name) ?? true);
if (wanted.length === 0) {
  say(`--only (several times, if you like) is one of ${FAULTS.map(({ name }) => name).join(', ')}`);
  process.exit(2);
}

const calm = async (): Promise<void> => {
  for (const url of ids.map(urlOf)) {
    await eventually([url], async (client) => {
      const { nodes: seen, incomplete, transfers } = await statusOf(client);
      const isCalm = seen.every(({ health, hints }) => health === 'healthy' && hints === 0);
      if (!isCalm || incomplete + transfers.moving > 0) {
        throw new Error(`not calm: ${JSON.stringify(seen)}`);
      }
    });
  }
};

const homes = hasSites
  ? ['eu', 'us'].map((site) => ({ prefix: `strong-${site}:`, site }))
  : [{ prefix: 'strong:' }];

const declareStrong = async (): Promise<void> => {
  for (const home of homes) {
    await eventually([urlOf(ids[0]!)], async (client) => {
      const args = { ...home, prefix: Buffer.from(home.prefix) };
      const { state } = (await client.admin('strong.add', args)) as { readonly state: string };
      if (state !== 'strong') throw new Error(`${home.prefix} is still ${state}`);
    });
  }
};

/** Begins or ends the cut between the sites, if its time has come. `progress` goes from 0 to 1. */
const advanceCut = async (progress: number): Promise<void> => {
  if (siteCut === undefined || network.missing !== undefined) return;
  if (!siteCut.hasBegun) {
    if (progress < 0.25) return;
    say(`${new Date().toISOString()} the sites are cut apart`);
    siteCut.begin();
    await pause();
  } else if (siteCut.seconds === undefined && progress >= 0.75) {
    await siteCut.end();
    say(`${new Date().toISOString()} the cut is over`);
  }
};

/** Per fault: times struck, seconds with its aftermath, and operations on plain and strong keys. */
const faults: Record<
  string,
  { times: number; seconds: number; operations: number; strong: number }
> = {};
const strong = new StrongWorkload(
  homes.map(({ prefix }) => prefix),
  random,
);
const strongWork: Promise<void>[] = [];
const end = new AbortController();
let exitCode = 0;
const cleanUp = async (): Promise<void> => {
  end.abort();
  for (const index of hosts.keys()) nodes.kill(index);
  await nodes.stop();
  network.remove(hosts);
  if (hasSmallDisk) execFileSync('umount', [smallDir]);
  if (exitCode === 0) rmSync(dir, { recursive: true, force: true });
};
const uninterrupted = whenInterrupted(cleanUp);
try {
  for (const id of ids) nodes.launch(indexOf(id));
  await calm();
  await declareStrong();
  const before = ids.map(footprintOf);
  say(`seed ${seed}: ${ids.length} nodes in ${dir}`);
  const workload = new Workload(random, n);
  const clients = Array.from({ length: 4 }, (_, i) => connect(urlsOfSites[i % groups.length]!));
  const work = Array.from({ length: CLIENTS }, (_, i) =>
    workload.run(clients[i % clients.length]!, `c${i}`, end.signal),
  );
  const tallies = new Tallies(random, n);
  const tallying = clients.map((client, i) => tallies.run(client, `t${i}`, end.signal));
  for (const client of clients) {
    for (const { prefix } of homes) strongWork.push(strong.run(client, prefix, end.signal));
  }
  const runMs = Number(flags.minutes) * 60_000;
  const untilMs = performance.now() + runMs;
  while (performance.now() < untilMs) {
    await advanceCut(1 - (untilMs - performance.now()) / runMs);
    const fault = pick(wanted);
    say(`${new Date().toISOString()} ${fault.name}`);
    const ledger = (faults[fault.name] ??= { times: 0, seconds: 0, operations: 0, strong: 0 });
    const [beganMs, doneBefore, strongBefore] = [performance.now(), workload.done, strong.done];
    await fault.run();
    await sleep(random() * 3000);
    ledger.times += 1;
    ledger.seconds += Math.round((performance.now() - beganMs) / 1000);
    ledger.operations += workload.done - doneBefore;
    ledger.strong += strong.done - strongBefore;
    if (nodes.surprises.length > 0) break;
  }
  // After one long fault, the cut may not have begun.
  await advanceCut(0.5);
  await advanceCut(1);
  end.abort();
  await Promise.all([...work, ...tallying, ...strongWork]);
  const endedMs = performance.now();
  await calm();
  await siteCut?.converge([...workload.keys, ...tallies.keys], CALM_MS);
  const convergedSeconds = Math.round((performance.now() - endedMs) / 1000);
  const broken = [...nodes.surprises];
  for (const urls of urlsOfSites) {
    await using client = connect(urls);
    broken.push(...judge(workload.writes, await workload.finalValues(client)));
    broken.push(...(await tallies.judge(client)));
    await strong.readAll(client).catch((error: Error) => broken.push(error.message));
  }
  await Promise.all(clients.map((client) => client.close()));
  const violations = strong.violations().length;
  if (violations > 0) broken.push(`${violations} strong keys are not linearizable`);
  if (broken.length > 0) throw new Error(broken.join('\n'));
  const after = ids.map(footprintOf);
  const report = {
    ...{ seed, minutes: Number(flags.minutes), nodes: ids.length, n, faults },
    ...(siteCut && { sites: 2, cutSeconds: siteCut.seconds ?? 0, convergedSeconds }),
    ...workload.counts,
    updates: { ...tallies.counts, errors: Object.fromEntries(tallies.errors) },
    strong: { ...strong.report, violations },
    errors: Object.fromEntries(workload.errors),
    p50Ms: Math.round(workload.percentileMs(50) * 10) / 10,
    p99Ms: Math.round(workload.percentileMs(99) * 10) / 10,
    lost: 0,
    residentMiB: {
      before: before.map((f) => f.residentMiB),
      after: after.map((f) => f.residentMiB),
    },
    handles: { before: before.map((f) => f.handles), after: after.map((f) => f.handles) },
  };
  process.stdout.write(`${JSON.stringify(report)}\n`);
} catch (error) {
  exitCode = 1;
  // The histories are judged whatever has ended the run.
  end.abort();
  await Promise.allSettled(strongWork);
  const violations = strong.violations().join('\n');
  if (violations !== '') {
    writeFileSync(join(dir, 'violations.txt'), violations);
    say(`${violations}\nthese times count from ${new Date(performance.timeOrigin).toISOString()}`);
  }
  say(`seed ${seed}: ${(error as Error).stack}`);
  say(`the data stays in ${dir}`);
} finally {
  uninterrupted();
  await cleanUp();
}
process.exit(exitCode);
