/** Loads one node with the smallest memory budget through its Redis port. */
import { Redis } from 'ioredis';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { NODE_FLAGS } from '../../src/cli/run/node-flags.ts';
import { MEMORY_BYTES_MIN } from '../../src/node/runtime/config/memory.ts';
import { Nodes } from '../cluster/nodes.ts';
import { anonymousMb } from '../support/processes.ts';

export const BUDGET_MB: number = MEMORY_BYTES_MIN / 2 ** 20;
const CONNECTIONS = 50;
const SMALL = { count: 20_000, value: Buffer.alloc(100, 's') } as const;
const LARGE = { count: 300, value: Buffer.alloc(500_000, 'l') } as const;
const SAMPLE_MS = 2;

export type Peaks = {
  /** The most anonymous memory in each phase. */
  readonly peakMb: Readonly<Record<'smallSets' | 'largeSets' | 'largeGets' | 'keys', number>>;
  /** KEYS commands that the node refused as overloaded. */
  readonly refusedKeys: number;
};

export const underLoad = async (isPlain: boolean): Promise<Peaks> => {
  const dropped = new Set<string>(isPlain ? NODE_FLAGS : []);
  const nodes = await Nodes.start({
    nodes: 1,
    redisPorts: await freePorts(1),
    flags: ['--memory', `${BUDGET_MB}MiB`],
    within: (_, command) => command.filter((word) => !dropped.has(word)),
  });
  const clients = Array.from({ length: CONNECTIONS }, () => new Redis(nodes.redisUrls[0]!));

  /** Sends all commands at once, and returns the node's peak until the last reply. */
  const peakOf = async (
    count: number,
    send: (client: Redis, index: number) => Promise<unknown>,
  ): Promise<number> => {
    let peakMb = 0;
    const sample = (): number => (peakMb = Math.max(peakMb, anonymousMb(nodes.pids[0]!)));
    const sampler = setInterval(sample, SAMPLE_MS);
    try {
      await Promise.all(
        Array.from({ length: count }, (_, at) => send(clients[at % CONNECTIONS]!, at)),
      );
      return sample();
    } finally {
      clearInterval(sampler);
    }
  };

  let refusedKeys = 0;
  const countRefusal = (error: Error): void => {
    if (!error.message.startsWith('REFUSED')) throw error;
    refusedKeys += 1;
  };
  try {
    await Promise.all(clients.map((client) => client.ping()));
    const peakMb = {
      smallSets: await peakOf(SMALL.count, (client, at) => client.set(`small:${at}`, SMALL.value)),
      largeSets: await peakOf(LARGE.count, (client, at) => client.set(`large:${at}`, LARGE.value)),
      largeGets: await peakOf(LARGE.count, (client, at) => client.getBuffer(`large:${at}`)),
      keys: await peakOf(CONNECTIONS, (client) => client.keys('*').catch(countRefusal)),
    };
    return { peakMb, refusedKeys };
  } finally {
    for (const client of clients) client.disconnect();
    await nodes.stop();
  }
};
