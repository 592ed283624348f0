/**
 * Nodes and clients in the test's own process, with timeouts that a busy host does not reach.
 * Options override these, so a test of a timeout passes its own value.
 */
import { resolve } from 'node:path';
import { connect as connectWithDefaults } from '../src/client/index.ts';
import type { NodeOptions, RunningNode } from '../src/index.ts';
import { eventually } from './eventually.ts';
import { isSettled } from './release/build.ts';

type Options = Partial<NodeOptions>;

const TIMEOUT_MS = 60_000;

/**
 * A starved node must not shed load, nor even become suspect. A publisher does not wait for a
 * suspect, so the message behind a large one would be dropped (RULES P4).
 */
const PATIENT = {
  requestTimeoutMs: TIMEOUT_MS,
  helloTimeoutMs: TIMEOUT_MS,
  asideFactor: 0,
  throttle: { lateMs: 10_000 },
  suspicion: {
    unansweredMs: TIMEOUT_MS / 2,
    slowAtLeastMs: TIMEOUT_MS / 2,
    suspectAfterMs: TIMEOUT_MS / 2,
    downAfterMs: TIMEOUT_MS,
  },
};

export const connect: typeof connectWithDefaults = (seeds, options) =>
  connectWithDefaults(seeds, { timeoutMs: TIMEOUT_MS, ...options });

/**
 * Starts a node with a port. It is temporary without `dataDir`, and silent without `logTo` or `logLevel`.
 * `config.suspicion` replaces the whole group, so `{}` selects the product's failure detection.
 */
export const startNode = async ({ config, ...options }: Options = {}): Promise<RunningNode> => {
  // Tests that only connect do not pay for loading the server.
  const coterie = await import('../src/index.ts');
  const node = await coterie.startNode({
    temporary: options.dataDir === undefined,
    listen: '127.0.0.1:0',
    logLevel: options.logTo === undefined ? 'silent' : 'info',
    config: { ...PATIENT, ...config, links: { handshakeTimeoutMs: TIMEOUT_MS, ...config?.links } },
    ...options,
  });
  const { client } = node;
  return Object.assign(node, { client: (given) => client({ timeoutMs: TIMEOUT_MS, ...given }) });
};

/** Returns a function that starts a node on a named directory in `dir`, for tests of restarts. */
export const nodesIn =
  (dir: string, shared: Options = {}) =>
  (name: string, options: Options = {}): Promise<RunningNode> =>
    startNode({ dataDir: resolve(dir, name), ...shared, ...options });

/**
 * Founds a cluster of the given ids, or of that many nodes from `n1` on, and waits until it has
 * settled. `options` may be a function of a node's id and index.
 */
export const startCluster = async (
  founders: number | readonly string[],
  options: Options | ((id: string, at: number) => Options) = {},
) => {
  const ids =
    typeof founders === 'number'
      ? Array.from({ length: founders }, (_, at) => `n${at + 1}`)
      : founders;
  const nodes: RunningNode[] = [];
  const urls = (): string[] => nodes.map(({ url }) => url);
  const end = async (): Promise<void> => {
    await Promise.all(nodes.map((node) => node.stop()));
  };
  try {
    for (const [at, id] of ids.entries()) {
      const own = typeof options === 'function' ? options(id, at) : options;
      nodes.push(await startNode({ id, bootstrap: ids.join(), seeds: urls(), ...own }));
    }
    await eventually('a settled cluster', () => nodes.every((node) => isSettled(node.status())));
  } catch (error) {
    await end();
    throw error;
  }
  return { nodes, urls: urls(), end, [Symbol.asyncDispose]: end };
};
