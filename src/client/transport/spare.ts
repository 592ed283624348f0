/**
 * A second connection, for a client that otherwise talks to one node only. It carries nothing but
 * hedges and the requests that avoid that node (RULES D8).
 */
import type { RingNode } from '../../wire/client-messages.ts';
import type { KnownCluster } from './known-cluster.ts';
import { NodeConnection } from './node-connection.ts';
import type { SocketTransportOptions } from './socket-transport.ts';

/** The pause between two checks doubles with each failed dial, since an address may be unreachable. */
const CHECK_MS = 1000;
const CHECK_MS_MAX = 60_000;

export class Spare {
  readonly #options: SocketTransportOptions;
  readonly #knownCluster: KnownCluster;
  #connection: NodeConnection | undefined;
  #checkAtMs = -Infinity;
  #failures = 0;

  constructor(options: SocketTransportOptions, knownCluster: KnownCluster) {
    this.#options = options;
    this.#knownCluster = knownCluster;
  }

  get connection(): NodeConnection | undefined {
    return this.#connection;
  }

  /** Keeps a connection to one of the `candidates`, which are computed at most once a second. */
  keep(nowMs: number, candidates: () => readonly RingNode[]): void {
    if (nowMs < this.#checkAtMs) return;
    this.#checkAtMs = nowMs + CHECK_MS;
    const nodes = candidates();
    const kept = this.#connection;
    if (nodes.some(({ address }) => address === kept?.address) || kept?.isIdle === false) return;
    this.close();
    if (nodes.length > 0) this.#dial(nodes[this.#options.random.integer(nodes.length)]!);
  }

  close(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    connection?.close();
  }

  #dial({ id, address }: RingNode): void {
    const connection: NodeConnection = new NodeConnection({
      ...this.#options,
      events: undefined,
      address,
      knownCluster: this.#knownCluster,
      node: id,
      ready: () => (this.#failures = 0),
      leaving: () => undefined,
      closed: () => {
        if (this.#connection !== connection) return;
        this.#connection = undefined;
        const pauseMs = Math.min(CHECK_MS_MAX, CHECK_MS * 2 ** this.#failures++);
        this.#checkAtMs = this.#options.clock.monotonicMs() + pauseMs;
      },
    });
    this.#connection = connection;
  }
}
