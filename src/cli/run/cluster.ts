/** `coterie cluster`: several nodes as child processes on this machine, with one readable log. */
import { relative, sep } from 'node:path';
import { Option } from 'commander';
import type { Command } from 'commander';
import { DroppedLines, standardOutput } from '../../adapters/log-output.ts';
import { containerBytes } from '../../adapters/process-memory.ts';
import { connect } from '../../client/index.ts';
import type { Status } from '../../index.ts';
import { MEMORY_BYTES_MIN } from '../../node/runtime/config/memory.ts';
import { LOG_LEVELS } from '../../node/runtime/config/options.ts';
import { SETTINGS, parsed } from '../../node/runtime/config/settings.ts';
import { CommandFailure, EXIT, integer, usage } from '../shared/exit.ts';
import { durationIn, oneOf } from '../shared/flag-values.ts';
import { asUsage, collect } from '../shared/settings.ts';
import { fullLog, quietLog } from './cluster-log.ts';
import { LocalCluster } from './local-cluster.ts';
import type { Seat } from './local-cluster.ts';
import { shellWord } from './shell-word.ts';
import { siteOfEachNode } from './site-sizes.ts';
import { printable } from '../shared/terminal.ts';
import { onStopSignals } from '../shared/signals.ts';

type ClusterFlags = {
  readonly nodes: number;
  /** The site of each node. */
  readonly sites?: readonly string[];
  readonly siteDelay?: number;
  readonly strong?: readonly string[];
  readonly strongSite?: string;
  readonly defaults?: readonly string[];
  readonly replicaEvictBytes?: string;
  readonly data: string;
  readonly port: number;
  readonly memory?: string;
  readonly redisSentinel?: boolean;
  readonly json?: boolean;
  readonly allowFaults?: boolean;
  readonly showValues?: boolean;
  readonly logLevel?: string;
};

type Member = Seat & { readonly site: string };

const READY_TIMEOUT_MS = 30_000;
const SITE_DELAY_MS_MAX = 1000;

export const addClusterCommand = (program: Command): void => {
  program
    .command('cluster')
    .description('run a local cluster, one process per node, until Ctrl-C')
    .option('--nodes <count>', 'number of nodes', integer, 3)
    .addOption(
      new Option('--sites <sites>', 'sites (data centres) and their node counts: eu=3,us=3')
        .argParser(siteOfEachNode)
        .conflicts('nodes'),
    )
    .option('--site-delay <duration>', 'one-way latency between sites', durationIn('ms'))
    .option('--strong <prefixes>', 'key prefixes that are linearizable: lock:,user:', collect)
    .option(
      '--strong-site <site>',
      'home site of the strong prefixes (default: the first of --sites)',
    )
    .option(
      '--defaults <defaults>',
      'defaults by key prefix: session:=ttl:30m,cache:=evict',
      collect,
    )
    .option('--replica-evict-bytes <bytes>', 'size limit per node for evict prefixes, such as 1GiB')
    .option('--data <dir>', 'data directory, with a subdirectory per node', 'data')
    .option('--port <port>', 'client port of the first node; 0 picks free ones', integer, 7400)
    .option('--memory <bytes>', 'memory budget per node, such as 512MiB')
    .option('--redis-sentinel', 'answer Sentinel commands, so that Redis clients fail over')
    .option(
      '--log-level <level>',
      'debug, info, warn, error, silent (default: info, without routine events on a terminal)',
      oneOf(LOG_LEVELS),
    )
    .option(
      '--allow-faults',
      'allow coterie fault, and let the inspector inject faults and write keys',
    )
    .option('--show-values', 'let the inspector show the contents of values')
    .option('--json', 'print one line of JSON when all nodes are ready, and no log')
    .addHelpText(
      'after',
      '\nExample:\n  coterie cluster --nodes 3 --data ./data\n  coterie cluster --sites eu=3,us=3 --site-delay 40ms --data data/sites\n',
    )
    .action(runCluster);
};

/** Each node would otherwise take the whole limit of the container for its own. */
const containerShare = (nodes: number): string | undefined => {
  const bytes = containerBytes();
  if (bytes === undefined || process.env['COTERIE_MEMORY'] !== undefined) return undefined;
  return `${Math.floor(Math.max(bytes / nodes, MEMORY_BYTES_MIN) / 2 ** 20)}MiB`;
};

const runCluster = async (given: ClusterFlags): Promise<void> => {
  const { sites = [], siteDelay = 0 } = given;
  const flags = sites.length === 0 ? given : { ...given, nodes: sites.length };
  if (sites.length > 64)
    throw usage(`--sites must have at most 64 nodes in total, found ${sites.length}`);
  if (siteDelay > 0 && sites.length === 0) throw usage('--site-delay needs --sites');
  if (siteDelay > SITE_DELAY_MS_MAX)
    throw usage(`--site-delay must be at most 1s, found ${siteDelay}ms`);
  if (flags.nodes < 1 || flags.nodes > 64)
    throw usage(`--nodes must be from 1 to 64, found ${flags.nodes}`);
  if (flags.port < 0 || flags.port + flags.nodes > 65536) {
    throw usage(
      `--port must be from 0 to ${65536 - flags.nodes}, because each node needs its own consecutive port. Found ${flags.port}.`,
    );
  }
  const memory = flags.memory ?? containerShare(flags.nodes);
  const setting = SETTINGS.find(({ name }) => name === 'memory')!;
  if (memory !== undefined) asUsage(() => parsed(setting, memory, '--memory'));
  const log = standardOutput('stderr');
  const dropped = new DroppedLines((lines) =>
    log.write(`coterie: ${lines} lines of this log were dropped, because its reader fell behind\n`),
  );
  let hasStarted = false;
  const isQuiet = flags.logLevel === undefined && process.stderr.isTTY;
  const format = isQuiet ? quietLog(() => hasStarted) : fullLog;
  const cluster: LocalCluster = await LocalCluster.start({
    founders: flags.nodes,
    sites,
    siteDelayMs: Math.round(siteDelay),
    strong: flags.strong ?? [],
    strongSite: flags.strongSite ?? (flags.strong && sites[0]),
    defaults: flags.defaults,
    evictBytes: flags.replicaEvictBytes,
    data: flags.data,
    port: flags.port,
    memory,
    redisSentinel: flags.redisSentinel,
    logLevel: flags.logLevel ?? 'info',
    faults: flags.allowFaults === true ? 'allowed' : 'refused',
    values: flags.showValues === true ? 'shown' : 'hidden',
    log: (id, line) => {
      if (flags.json === true && line.startsWith('{')) return;
      const text = format(id, line);
      if (text !== undefined && !log.write(`${printable(text)}\n`)) dropped.add();
    },
    exited: (id, args) => {
      const other = cluster.seats.find(({ state }) => state === 'running');
      if (flags.json === true || other === undefined) return;
      if (!log.write(printable(restartAdvice(id, args, other)))) dropped.add();
    },
  });
  const leave = (): void => cluster.leave();
  onStopSignals(leave, leave);
  const failure = cluster.failure();
  try {
    const members = await Promise.race([allServe(cluster, flags.nodes), failure]);
    if (!cluster.isLeaving) announce(members, flags);
    hasStarted = true;
    await cluster.ended();
    // Nobody asked them to end.
    if (!cluster.isLeaving) await failure;
  } catch (error) {
    const wasAsked = cluster.isLeaving;
    if (!wasAsked) leave();
    await cluster.ended();
    if (!wasAsked) throw new CommandFailure((error as Error).message, EXIT.refused);
  }
};

/**
 * Resolves with the members when all of them serve, or when the cluster is told to end. Other
 * nodes are asked only if all founders have left, since they may never have been admitted.
 */
const allServe = async (cluster: LocalCluster, founders: number): Promise<readonly Member[]> => {
  const deadlineMs = Date.now() + READY_TIMEOUT_MS;
  const seats = cluster.seats;
  let members: Status['nodes'] = [];
  const until = async (met: () => boolean | Promise<boolean>): Promise<void> => {
    while (!cluster.isLeaving && !(await met())) {
      if (Date.now() > deadlineMs) throw new Error('not all nodes became ready in time');
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  };
  // Until then, another cluster may be answering on their ports.
  await until(() => cluster.isListening);
  for (const [index, seat] of seats.entries()) {
    if (index >= founders && members.length > 0) break;
    const client = connect(seat.url);
    try {
      await until(async () => {
        if (seat.state === 'left') return true;
        const { nodes, incomplete } = await client.status();
        const all = nodes.filter(({ state }) => state !== 'leaving' && state !== 'removed');
        members = all.filter(({ id }) => seats.some((each) => each.id === id));
        return members.length > 0 && members.every(serves) && incomplete === 0;
      });
    } finally {
      await client.close();
    }
  }
  return seats.flatMap((seat) =>
    members.filter(({ id }) => id === seat.id).map(({ site }) => ({ ...seat, site })),
  );
};

const serves = ({ state, health }: Status['nodes'][number]): boolean =>
  state === 'serving' && health === 'healthy';

/** How the user runs this program from the present directory. */
const programText = (): string => {
  const path = relative(process.cwd(), process.argv[1] ?? 'coterie');
  // Where the project has not installed it, npx would download a package of that name.
  const isInstalled = path.split(sep).find((part) => part !== '..') === 'node_modules';
  return isInstalled ? 'npx coterie' : `node ${shellWord(path)}`;
};

const restartAdvice = (id: string, args: readonly string[], other: Seat): string =>
  `${id} has exited. To start it again, in another terminal:\n` +
  `  ${programText()} ${args.map((arg) => shellWord(arg)).join(' ')}\n` +
  `Meanwhile use --url ${other.url}, and the inspector at ${other.inspector}\n`;

const announce = (seats: readonly Member[], { json }: ClusterFlags): void => {
  const nodes = seats.map(({ id, site, url, redis, inspector, process: child }) => ({
    id,
    site,
    pid: child?.pid,
    url,
    redis,
    inspector,
  }));
  if (json === true) {
    standardOutput('stdout').write(`${JSON.stringify({ ready: true, nodes })}\n`);
    return;
  }
  const me = programText();
  const url = nodes[0]!.url;
  const hasSites = nodes.some(({ site }) => site !== nodes[0]!.site);
  const placeOf = (site: string): string => (hasSites ? `site ${site}, ` : '');
  standardOutput('stdout').write(
    [
      '',
      'The cluster is ready. Nodes:',
      ...nodes.map(
        (node) =>
          `  ${node.id}  ${node.url}  ${node.redis}  (${placeOf(node.site)}process ${node.pid})`,
      ),
      `Inspector: ${nodes[0]!.inspector}`,
      'Try, in another terminal:',
      `  ${me} set greeting hello --url ${url}`,
      `  ${me} get greeting --url ${nodes.at(-1)!.url}`,
      `  ${me} status --url ${url}`,
      `  redis-cli -u ${nodes[0]!.redis} incr visits`,
      'Ctrl-C stops the cluster, and keeps its data.',
      '',
    ].join('\n'),
  );
};
