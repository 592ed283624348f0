/** `npm run bench -- [name] [options]`: the entry point of all benchmarks. */
type Benchmark = { readonly measures: string; readonly run: () => Promise<unknown> };

/** Each module reads its options from the command line, and runs as it is imported. */
const BENCHMARKS: Readonly<Record<string, Benchmark>> = {
  micro: {
    measures: 'small parts in one process (the default)',
    run: () => import('./micro/main.ts'),
  },
  cluster: {
    measures: 'CPU and latency of requests, YCSB, and this build against another',
    run: () => import('./cluster/main.ts'),
  },
  peers: {
    measures: 'coterie beside etcd, Kvrocks and Valkey',
    run: () => import('./peers/main.ts'),
  },
  web: {
    measures: "a web application's pages, by each way into coterie and beside Valkey",
    run: () => import('./web/main.ts'),
  },
  paper: {
    measures: 'the experiments of the Dynamo paper, beside its numbers',
    run: () => import('./paper/main.ts'),
  },
  tail: {
    measures: 'the slowest requests while nodes stop, freeze, join and are backed up',
    run: () => import('./tail/main.ts'),
  },
  overload: {
    measures: 'more load than a cluster can serve',
    run: () => import('./cluster/overload.ts'),
  },
  stampede: {
    measures: 'a cache stampede, and a light client beside a flood',
    run: () => import('./stampede/main.ts'),
  },
  many: {
    measures: 'reads of many keys, and another client beside a flood of them',
    run: () => import('./many/main.ts'),
  },
  bulk: {
    measures: 'work on the whole data: refills, joins, catching up, backups and restores',
    run: () => import('./bulk/main.ts'),
  },
  collections: {
    measures: 'one member of a small set or map, and of a large one',
    run: () => import('./collections/main.ts'),
  },
  pubsub: {
    measures: 'latency and deliveries of messages, beside Valkey',
    run: () => import('./pubsub/main.ts'),
  },
  heavy: {
    measures: 'what one heavy request does to the nodes and their other clients',
    run: () => import('./heavy/main.ts'),
  },
  age: {
    measures: 'what deploys add to a counter, and commands on keys that are years old',
    run: () => import('./age/main.ts'),
  },
  scale: {
    measures: 'restarts with many keys, and hundreds of nodes',
    run: () => import('./scale/main.ts'),
  },
  size: {
    measures: 'what a node reads whose file is not in the page cache',
    run: () => import('./size/main.ts'),
  },
  volume: {
    measures: 'what writes cost a disk, and their latency with few IOPS',
    run: () => import('./volume/main.ts'),
  },
  memory: {
    measures: 'memory of a node at rest, and under load with a small budget',
    run: () => import('./memory/main.ts'),
  },
  soak: {
    measures: 'lost writes and leaks while a service runs through rolling restarts',
    run: () => import('./soak/main.ts'),
  },
  churn: { measures: 'disk space under short-lived keys', run: () => import('./churn/main.ts') },
  eviction: {
    measures: 'logins, refusals and disk space while a cache is flooded',
    run: () => import('./churn/eviction.ts'),
  },
  overwrite: {
    measures: 'disk space while values of mixed sizes are overwritten',
    run: () => import('./churn/overwrite.ts'),
  },
  fragments: {
    measures: 'what writes cost once deletes have fragmented the data file',
    run: () => import('./churn/fragments.ts'),
  },
  chaos: {
    measures: 'whether kills, cuts and full disks lose a write',
    run: () => import('./chaos/main.ts'),
  },
};

const LIST = [
  'npm run bench -- [name] [options], where --help after a name lists its options:',
  ...Object.entries(BENCHMARKS).map(([name, { measures }]) => `  ${name.padEnd(13)}${measures}`),
].join('\n');

const first = process.argv[2];
if (first === '--list') {
  console.log(LIST);
} else if (first === undefined || first.startsWith('-')) {
  if (first === '--help' || first === '-h') console.log(`${LIST}\n`);
  await BENCHMARKS['micro']!.run();
} else if (Object.hasOwn(BENCHMARKS, first)) {
  process.argv.splice(2, 1);
  await BENCHMARKS[first]!.run();
} else {
  console.error(`error: there is no benchmark ${JSON.stringify(first)}\n${LIST}`);
  process.exitCode = 2;
}
