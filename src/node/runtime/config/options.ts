/** The settings of a node that are no limits: who it is, where it listens, whom it trusts. */

type Common = {
  readonly about: string;
  readonly change: 'live' | 'restart';
};

export type Option = Common &
  (
    | { readonly kind: 'text' | 'path'; readonly value?: string }
    | { readonly kind: 'flag'; readonly value: boolean }
    | { readonly kind: 'list'; readonly value: readonly string[] }
    | { readonly kind: 'choice'; readonly value: string; readonly choices: readonly string[] }
    | {
        readonly kind: 'count' | 'bytes';
        readonly value?: number;
        readonly min: number;
        readonly max: number;
      }
  );

const text = (about: string, value?: string): Option => ({
  ...{ kind: 'text', about, change: 'restart' },
  ...(value === undefined ? {} : { value }),
});
const path = (about: string): Option => ({ kind: 'path', about, change: 'restart' });
const list = (about: string): Option => ({ kind: 'list', value: [], about, change: 'restart' });
const flag = (about: string): Option => ({ kind: 'flag', value: false, about, change: 'restart' });
const count = (about: string, min: number, max: number): Option => ({
  ...{ kind: 'count', min, max, about, change: 'restart' },
});

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'silent'] as const;

export const OPTIONS = {
  id: text(
    'Permanent id of this node. Default: the id stored in the data directory, or a random one.',
  ),
  data: path('Data directory, for one process at a time. Required by `coterie start`.'),
  listen: text(
    'host:port where clients and nodes connect; port 0 picks a free one.',
    '127.0.0.1:7400',
  ),
  admin: text(
    'host:port for the inspector, metrics and health checks, or `off`. Port 0 picks a free one.',
    '127.0.0.1:0',
  ),
  redis: text(
    'host:port for Redis clients, such as `127.0.0.1:6379`, or `off`. Port 0 picks a free one.',
    'off',
  ),
  redisSentinel: flag(
    'Answer Sentinel commands on the Redis port, so that Redis clients fail over without a proxy. The node then closes its Redis connections when it stops being writable.',
  ),
  redisAdvertise: text(
    'host:port at which Sentinel clients reach this node, for NAT, mapped ports or TLS names. Requires redisSentinel. Default: the local address of each connection.',
  ),
  memory: {
    kind: 'bytes',
    min: 0,
    max: 2 ** 40,
    change: 'restart',
    about:
      "Memory budget of the node, such as `512MiB`; at least 384 MiB. It sizes the caches and buffers that are not set explicitly. Default: the container's memory limit. With 0, or outside a container, caches and buffers keep their defaults.",
  },
  allowFaults: flag(
    'Allow `coterie fault`, and let the inspector inject faults and write keys. For test clusters.',
  ),
  showValues: flag('Let the inspector show the contents of values, not only their size.'),
  advertise: text(
    'ws:// or wss:// address at which other nodes and clients reach this node. Default: the listen address.',
  ),
  bootstrap: text(
    'Initial members (founders) of a new cluster, such as `a,b,c`; an entry is [site/]id[@zone][*weight]. Give every founder the same list. On a restart, pass the same list or none.',
  ),
  seed: list(
    'Addresses of seed nodes, through which this node discovers its cluster. Seeds alone never create a cluster.',
  ),
  site: text(
    'Site (data centre) of this node; it never changes. Must match the bootstrap list if that names the node. The node can join no other site.',
  ),
  zone: text(
    'Zone (rack or other failure domain) of a node listed in bootstrap; must match that list. Later nodes use `coterie node join --zone`.',
  ),
  weight: count(
    'Relative share of data of a node listed in bootstrap; must match that list. Later nodes use `coterie node join --weight`.',
    1,
    100,
  ),
  n: count(
    'Replication factor N of a new cluster: the number of replicas of each key (default 3). Change it later with `coterie node set-n`.',
    1,
    16,
  ),
  siteN: text(
    'Per-site replication factors of a new cluster, such as `eu=3,us=2`. Change it later with `coterie node set-n --site`.',
  ),
  partitions: count(
    'Number of partitions in a new cluster: a power of two (default 256). It cannot be changed later.',
    1,
    65_536,
  ),
  strong: list(
    'Prefixes of strong (linearizable) keys, for locks and unique names, such as `lock:,user:`. Give each founder the same list. A restart with new prefixes adds them to the cluster.',
  ),
  strongSite: text('Home site of new strong prefixes. Required if the cluster has several sites.'),
  restored: flag(
    'Set this for one start after restoring the data directory from a snapshot. The node then catches up before it trusts its data.',
  ),
  recoverStrong: flag(
    'In a single-node cluster, resume serving strong keys from a data directory that was copied, moved or restored. Writes that are missing from the directory are lost.',
  ),
  cluster: text('Cluster name. It distinguishes clusters that have the same bootstrap list.'),
  'tls.cert': path('TLS certificate (PEM) for the listen address. Requires tls.key.'),
  'tls.key': path('Private key (PEM) of tls.cert.'),
  'tls.ca': path(
    'Certificate authority (PEM) for mutual TLS between nodes. If set, every node must present a certificate that names its id.',
  ),
  secretFile: path(
    'File with the cluster secret, which authenticates nodes to each other; at least 32 characters. To rotate it, use two lines: the node uses the first and accepts both.',
  ),
  tokensFile: path(
    'File of client tokens and roles for authentication and authorisation, written by `coterie token add` and `coterie issuer add`.',
  ),
  origins: list(
    'Browser origins that may connect, besides those in the tokens file. Connections without an Origin header are always allowed.',
  ),
  hosts: list(
    'Host names that this node accepts, besides loopback names and its listen and advertise addresses.',
  ),
  defaults: list(
    'Default quorums, conflict handling, TTL and eviction by key prefix, such as `cart:=r:2+w:2+dw:1`, `session:=lww+ttl:30m` or `cache:=evict`.',
  ),
  logLevel: {
    ...{ kind: 'choice', value: 'info', choices: LOG_LEVELS, change: 'live' },
    about: 'Lowest level that is logged. The log is JSON lines on stderr.',
  },
  logKeys: {
    ...{
      kind: 'choice',
      value: 'prefix',
      choices: ['prefix', 'escaped', 'hashed'],
      change: 'restart',
    },
    about:
      'How keys appear in the log: up to the first `:` and then hashed (`prefix`), whole (`escaped`), or only `hashed`. Equal keys have equal hashes.',
  },
  coordinators: {
    kind: 'choice',
    value: 'compiled',
    choices: ['compiled', 'xstate'],
    change: 'restart',
    about:
      'How the state machines of requests and of the write buffer run: as compiled code, or in XState itself, which gives the same results but uses more CPU.',
  },
  readAhead: flag(
    'Enable OS read-ahead for the data file. If the file is larger than memory, backups and scans may be faster, but each get reads far more from disk.',
  ),
  drain: flag('During a graceful shutdown, first run hinted handoff to all reachable nodes.'),
  holdFeatures: flag(
    'Do not enable new cluster features until `coterie features enable`, so that an upgrade can still be rolled back.',
  ),
  insecure: flag(
    'Allow listening on non-loopback addresses even if anyone who can connect could join, read or write.',
  ),
} as const satisfies Readonly<Record<string, Option>>;
