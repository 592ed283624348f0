/** Builds a client from its platform's sockets, clock, randomness and digest. */
import { CoterieError } from '../../core/base/errors.ts';
import { parseNodeAddress } from '../../core/input/addresses.ts';
import { parseList } from '../../core/input/words.ts';
import type { Digest } from '../../ports/digest.ts';
import { Client } from './client.ts';
import type { ClientOptions, ClientParts } from './client.ts';
import { Events } from '../transport/events.ts';
import type { Sockets } from '../transport/node-connection.ts';
import { checkConnectOptions } from './option-checks.ts';
import { RingTransport } from '../transport/ring-transport.ts';
import { SocketTransport } from '../transport/socket-transport.ts';

export type ConnectOptions = ClientOptions & {
  /** This program's name in the nodes' logs. */
  readonly name?: string | undefined;
  /** A token made by `coterie token add`, if the nodes require one. */
  readonly token?: string | undefined;
  /** How many requests may wait for a node, or for room on the connection. */
  readonly queueMax?: number | undefined;
  /**
   * Who coordinates gets and puts of one key: `owner`, a node that has a copy of it, which saves a
   * hop (default, except in browsers and with `addresses: 'given'`); `server`, one node for all
   * keys; or `client`, this library, which reads from the replicas itself and hands puts to an
   * owner. `owner` and `client` connect to every node if that saves hops; where they cannot, one
   * node coordinates. Everything else goes through one node.
   */
  readonly coordination?: 'server' | 'owner' | 'client' | undefined;
  /** `given`: uses only the addresses given, to ask one particular node. */
  readonly addresses?: 'learnt' | 'given' | undefined;
  /**
   * The id of the cluster, as `coterie status` shows it. Nodes of other clusters are never asked.
   * Default: the cluster of the first node that answers.
   */
  readonly cluster?: string | undefined;
  /** With `addresses: 'given'`: the id of the node that must answer there. */
  readonly node?: string | undefined;
};

export type Platform = Omit<ClientParts, 'events'> & {
  readonly sockets: Sockets;
  readonly md5: Digest['md5'];
  /** Who coordinates by default: pages are many, so each keeps to one connection. */
  readonly coordination: 'server' | 'owner';
  /** How often to send PING messages, where WebSocket pings cannot be sent, ms. */
  readonly pingEveryMs?: number;
};

export const connectOn = (
  { sockets, clock, random, md5, pingEveryMs, heed, coordination: usual }: Platform,
  seeds: string | readonly string[],
  given: ConnectOptions,
): Client => {
  checkConnectOptions(given);
  const {
    name,
    token,
    queueMax,
    coordination,
    addresses: known,
    cluster,
    node,
    ...options
  } = given;
  if (node !== undefined && (known !== 'given' || (coordination ?? 'server') !== 'server')) {
    const message = "node needs addresses: 'given', and no other coordination than 'server'";
    throw new CoterieError('BAD_ARGUMENT', message);
  }
  const coordinator = coordination ?? (known === 'given' ? 'server' : usual);
  // A variable that is not set becomes "undefined", which is refused as an address.
  const typed = parseList([seeds].flat().map(String))!;
  const addresses = typed.map((each) => parseNodeAddress(each) ?? each);
  const parts = { clock, random, heed, events: new Events() };
  const asked = { ...options, name, token, queueMax, pingEveryMs, addresses: known, cluster, node };
  const common = { sockets, ...parts, ...asked };
  const transport =
    coordinator === 'server'
      ? new SocketTransport(addresses, common)
      : new RingTransport(addresses, { ...common, md5, gets: coordinator });
  return new Client(transport, parts, options);
};
