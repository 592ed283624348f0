/** What clients and tools ask about the server. They are told of one primary without replicas. */
import { DATABASE_COUNT } from '../../core/base/databases.ts';
import { bytesOfString } from '../../core/base/ids.ts';
import { ENTRY_STEPS } from '../../core/base/slices.ts';
import type { Slices } from '../../core/base/slices.ts';
import { Glob } from '../../core/datatypes/commands/glob.ts';
import { patternOf } from '../../core/datatypes/commands/scans.ts';
import { REDIS_VERSION, optionOf, wrongArity } from '../../core/datatypes/commands/spec.ts';
import type { Args } from '../../core/datatypes/commands/spec.ts';
import { CommandError } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { slowlog } from './activity-commands.ts';
import { arrayOf, local, mapOf, unknownSubcommand } from './plan.ts';
import type { Plan, PortCommands, RedisConnection, RedisServer } from './plan.ts';
import type { Statistics } from './statistics.ts';

type Fields = Readonly<Record<string, string | number>>;

const commandStatsOf = ({ byCommand }: Statistics): Fields =>
  Object.fromEntries(
    [...byCommand]
      .filter(([, { calls }]) => calls > 0)
      .map(([name, { calls, ms }]) => {
        const usec = Math.round(ms * 1000);
        const perCall = (usec / calls).toFixed(2);
        return [`cmdstat_${name}`, `calls=${calls},usec=${usec},usec_per_call=${perCall}`];
      }),
  );

/** Redis calls eviction by last write "least recently modified". */
const policyOf = ({ cache }: RedisServer['node']): string =>
  cache.limitBytes > 0 ? 'allkeys-lrm' : 'noeviction';

const SECTIONS: Readonly<Record<string, (server: RedisServer) => Fields>> = {
  Server: ({ node, uptimeMs }) => ({
    redis_version: REDIS_VERSION,
    redis_mode: 'standalone',
    server_name: 'coterie',
    coterie_node: node.id,
    coterie_state: node.state(),
    coterie_writable: Number(node.isWritable()),
    coterie_aside: Number(node.isAside()),
    uptime_in_seconds: Math.floor(uptimeMs() / 1000),
  }),
  Clients: ({ config, sessions }) => ({
    connected_clients: sessions.size,
    blocked_clients: 0,
    maxclients: config.links.connectionsMax,
  }),
  Memory: ({ node, scripts }) => {
    const { allocatedBytes, residentBytes } = node.memory();
    const { cache } = node;
    return {
      // Alerts divide this by `maxmemory`.
      used_memory: cache.limitBytes > 0 ? cache.usedBytes : allocatedBytes,
      used_memory_rss: residentBytes,
      maxmemory: cache.limitBytes,
      maxmemory_policy: policyOf(node),
      number_of_cached_scripts: scripts.size,
    };
  },
  // Some clients hold their commands back until this is 0.
  Persistence: ({ node }) => ({ loading: node.state() === 'joining' ? 1 : 0 }),
  Stats: ({ node, statistics }) => ({
    total_connections_received: statistics.accepted,
    total_commands_processed: statistics.commands,
    total_net_input_bytes: statistics.inputBytes,
    total_net_output_bytes: statistics.outputBytes,
    total_error_replies: statistics.errors,
    evicted_keys: node.cache.counts.evicted,
    keyspace_hits: statistics.hits,
    keyspace_misses: statistics.misses,
  }),
  Replication: () => ({ role: 'master', connected_slaves: 0 }),
  Commandstats: ({ statistics }) => commandStatsOf(statistics),
  Cluster: () => ({ cluster_enabled: 0 }),
  // Counting the keys takes a scan.
  Keyspace: () => ({}),
};

const info = (args: Args, server: RedisServer): Result => {
  const wanted = new Set(args.length === 0 ? ['default'] : args.map(optionOf));
  const isAll = wanted.has('all') || wanted.has('everything');
  const isWanted = (name: string): boolean =>
    isAll || wanted.has(name) || (wanted.has('default') && name !== 'commandstats');
  const sections = Object.entries(SECTIONS)
    .filter(([title]) => isWanted(title.toLowerCase()))
    .map(([title, fieldsOf]) => {
      const lines = Object.entries(fieldsOf(server)).map(([name, value]) => `${name}:${value}\r\n`);
      return `# ${title}\r\n${lines.join('')}`;
    });
  return bytesOfString(sections.join('\r\n'));
};

/** Redis's names for what holds here. */
const parametersOf = ({ config, node }: RedisServer): Fields => ({
  appendonly: 'yes',
  appendfsync: config.defaultDw > 0 ? 'always' : 'everysec',
  databases: DATABASE_COUNT,
  maxclients: config.links.connectionsMax,
  maxmemory: node.cache.limitBytes,
  'maxmemory-policy': policyOf(node),
  'notify-keyspace-events': '',
  'proto-max-bulk-len': config.valueBytesMax,
  save: '',
  timeout: 0,
});

function* configGet([subcommand, ...args]: Args, { server }: RedisConnection): Slices<Plan> {
  if (optionOf(subcommand!) !== 'get') throw unknownSubcommand('config', subcommand!);
  if (args.length === 0) throw new CommandError(wrongArity('config|get'));
  const parameters = parametersOf(server);
  const names = Object.keys(parameters);
  const wanted = new Set<string>();
  for (const arg of args) {
    const glob = new Glob(patternOf(arg).toLowerCase());
    for (const name of glob.filter(names)) wanted.add(name);
    yield ENTRY_STEPS + glob.steps;
  }
  const found = Object.entries(parameters).filter(([name]) => wanted.has(name));
  return local(() => mapOf(found.map(([name, value]) => [name, String(value)])));
}

const NONE: Result = { type: 'set', items: [] };

const entryOf = ({ commands }: RedisServer, name: string): Result => {
  const found = commands.get(name);
  if (found === undefined) return null;
  const { argsMin, argsMax, flags = [], keys = [0, 0, 0] } = found;
  return arrayOf([
    bytesOfString(name),
    BigInt((argsMin === argsMax ? 1 : -1) * (argsMin + 1)),
    { type: 'set', items: flags.map((text) => ({ type: 'status', text })) },
    ...keys.map(BigInt),
    // Categories, tips, key specifications and subcommands.
    NONE,
    NONE,
    NONE,
    NONE,
  ]);
};

const command = ([subcommand, ...args]: Args, { server }: RedisConnection): Plan => {
  const all = [...server.commands.keys()];
  const name = subcommand === undefined ? 'info' : optionOf(subcommand);
  if (name === 'info') {
    const names = args.length === 0 ? all : args.map(optionOf);
    return local(() => arrayOf(names.map((each) => entryOf(server, each))));
  }
  if (name !== 'count' && name !== 'list') throw unknownSubcommand('command', subcommand!);
  if (args.length > 0) throw new CommandError(wrongArity(`command|${name}`));
  return local(() => (name === 'count' ? BigInt(all.length) : arrayOf(all.map(bytesOfString))));
};

const time = ({ node }: RedisServer): Result => {
  const nowMs = Math.floor(node.nowMs());
  const parts = [Math.floor(nowMs / 1000), (nowMs % 1000) * 1000];
  return arrayOf(parts.map((each) => bytesOfString(String(each))));
};

export const SERVER_COMMANDS: PortCommands = {
  info: {
    argsMin: 0,
    argsMax: Infinity,
    plan: (args, { server }) => local(() => info(args, server)),
  },
  config: { argsMin: 1, argsMax: Infinity, plan: configGet },
  command: { argsMin: 0, argsMax: Infinity, plan: command },
  slowlog: { argsMin: 1, argsMax: Infinity, plan: slowlog },
  time: { argsMin: 0, argsMax: 0, plan: (_, { server }) => local(() => time(server)) },
};
