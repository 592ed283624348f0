/** Builds a client from its platform's sockets, clock, randomness and digest. */
import { CoterieError } from '../../core/base/errors.ts';
import { parseClientAddress } from '../../core/input/addresses.ts';
import { parseList } from '../../core/input/words.ts';
import type { Digest } from '../../ports/digest.ts';
import { keyOf } from '../calls/inputs.ts';
import { checkConnectOptions } from '../calls/option-checks.ts';
import type { ConnectOptions } from '../calls/options.ts';
import { Events } from '../transport/events.ts';
import type { Sockets } from '../transport/node-connection.ts';
import { RingTransport } from '../transport/ring-transport.ts';
import { SocketTransport } from '../transport/socket-transport.ts';
import { Tokens } from '../transport/tokens.ts';
import type { FetchToken, TokenSource } from '../transport/tokens.ts';
import { Client } from './client.ts';
import type { ClientParts } from './client.ts';

export type Platform = Omit<ClientParts, 'events' | 'tokens'> & {
  readonly sockets: Sockets;
  readonly md5: Digest['md5'];
  /** Who coordinates by default: pages are many, so each keeps to one connection. */
  readonly coordination: 'server' | 'owner';
  /** How often to send PING messages, where WebSocket pings cannot be sent, ms. */
  readonly pingEveryMs?: number;
};

const sourceOf =
  (fetchToken: FetchToken): TokenSource =>
  (gave, threw) =>
    void Promise.resolve()
      .then(() => fetchToken())
      .then(gave, threw);

export const connectOn = (
  {
    sockets,
    clock,
    random,
    md5,
    pingEveryMs,
    heed,
    warn,
    tracing,
    cachedKeysMax,
    coordination: usual,
  }: Platform,
  seeds: string | readonly string[],
  given: ConnectOptions,
): Client => {
  checkConnectOptions(given);
  const {
    name,
    token: source,
    queueMax,
    coordination,
    hedging = true,
    addresses: known,
    cluster,
    node,
    strong = [],
    ...options
  } = given;
  if (node !== undefined && (known !== 'given' || (coordination ?? 'server') !== 'server')) {
    const message =
      "the option node needs addresses: 'given', and works only with coordination: 'server'";
    throw new CoterieError('BAD_ARGUMENT', message);
  }
  const coordinator = coordination ?? (known === 'given' ? 'server' : usual);
  // A variable that is not set becomes "undefined", which is refused as an address.
  const typed = parseList([seeds].flat().map(String))!;
  const addresses = typed.map((each) => parseClientAddress(each) ?? each);
  const parts = { clock, random, heed, warn, events: new Events() };
  const token = typeof source === 'function' ? new Tokens(sourceOf(source), clock) : source;
  const tokens = token instanceof Tokens ? token : undefined;
  const asked = { ...options, name, token, queueMax, pingEveryMs, addresses: known, cluster, node };
  const common = { sockets, strong: strong.map(keyOf), ...parts, ...asked };
  // A signed token has dots, and its subject would be charged for each hedge.
  const isSigned = tokens !== undefined || (typeof token === 'string' && token.includes('.'));
  const hedges = hedging && !isSigned && options.retriesMax !== 0;
  const transport =
    coordinator === 'server'
      ? new SocketTransport(addresses, common)
      : new RingTransport(addresses, { ...common, md5, gets: coordinator, hedging: hedges });
  return new Client(transport, { tokens, tracing, cachedKeysMax, ...parts }, options);
};
