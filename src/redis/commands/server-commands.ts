/** What clients and tools ask about the server. They are told of one primary without replicas. */
import { bytesOfString } from '../../core/base/ids.ts';
import { globMatches } from '../../core/datatypes/commands/glob.ts';
import { patternOf } from '../../core/datatypes/commands/scans.ts';
import { optionOf, wrongArity } from '../../core/datatypes/commands/spec.ts';
import type { Args } from '../../core/datatypes/commands/spec.ts';
import { CommandError } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { arrayOf, local, mapOf, unknownSubcommand } from './plan.ts';
import type { Plan, PortCommands, RedisConnection, RedisServer } from './plan.ts';

/** The release whose replies the supported commands give. Clients choose commands by it. */
export const REDIS_VERSION = '7.2.0';

type Fields = Readonly<Record<string, string | number>>;

const sectionsOf = ({ node, config, scripts, counts }: RedisServer): Record<string, Fields> => {
  const { uptimeMs, connections, accepted, commands } = counts();
  return {
    Server: {
      redis_version: REDIS_VERSION,
      redis_mode: 'standalone',
      server_name: 'coterie',
      coterie_node: node.id,
      coterie_state: node.state(),
      uptime_in_seconds: Math.floor(uptimeMs / 1000),
    },
    Clients: { connected_clients: connections, maxclients: config.links.connectionsMax },
    Memory: {
      maxmemory: 0,
      maxmemory_policy: 'noeviction',
      number_of_cached_scripts: scripts.size,
    },
    // Some clients hold their commands back until this is 0.
    Persistence: { loading: node.state() === 'joining' ? 1 : 0 },
    Stats: { total_connections_received: accepted, total_commands_processed: commands },
    Replication: { role: 'master', connected_slaves: 0 },
    Cluster: { cluster_enabled: 0 },
    // Counting the keys takes a scan.
    Keyspace: {},
  };
};

const info = (args: Args, server: RedisServer): Result => {
  const wanted = new Set(args.length === 0 ? ['default'] : args.map(optionOf));
  const isAll = ['default', 'all', 'everything'].some((each) => wanted.has(each));
  const sections = Object.entries(sectionsOf(server))
    .filter(([title]) => isAll || wanted.has(title.toLowerCase()))
    .map(([title, fields]) => {
      const lines = Object.entries(fields).map(([name, value]) => `${name}:${value}\r\n`);
      return `# ${title}\r\n${lines.join('')}`;
    });
  return bytesOfString(sections.join('\r\n'));
};

/** Redis's names for what holds here. */
const parametersOf = ({ config }: RedisServer): Fields => ({
  appendonly: 'yes',
  appendfsync: config.defaultDw > 0 ? 'always' : 'everysec',
  databases: 1,
  maxclients: config.links.connectionsMax,
  maxmemory: 0,
  'maxmemory-policy': 'noeviction',
  'notify-keyspace-events': '',
  'proto-max-bulk-len': config.valueBytesMax,
  save: '',
  timeout: 0,
});

const configGet = ([subcommand, ...args]: Args, { server }: RedisConnection): Plan => {
  if (optionOf(subcommand!) !== 'get') throw unknownSubcommand('config', subcommand!);
  if (args.length === 0) throw new CommandError(wrongArity('config|get'));
  const patterns = args.map((arg) => patternOf(arg).toLowerCase());
  const found = Object.entries(parametersOf(server)).filter(([name]) =>
    patterns.some((pattern) => globMatches(pattern, name)),
  );
  return local(() => mapOf(found.map(([name, value]) => [name, String(value)])));
};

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
  time: { argsMin: 0, argsMax: 0, plan: (_, { server }) => local(() => time(server)) },
};
