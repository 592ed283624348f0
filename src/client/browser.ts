/** `coterie/browser`: the client library for web pages, bundled into one file without imports. */
import type { Client } from './api/client.ts';
import { connectOn } from './api/connect.ts';
import type { ConnectOptions } from './calls/options.ts';
import { smallMd5 } from './transport/small-md5.ts';
import { webClock, webRandom, webSockets, webWarn } from './transport/web-socket.ts';

export * from './exports.ts';

/** Pages cannot send WebSocket pings, so the client sends PING messages. */
const PING_EVERY_MS = 2000;
/** A signed token allows 100 watches, and the page needs some for itself. */
const CACHED_KEYS_MAX = 50;

const WEB = {
  sockets: webSockets,
  clock: webClock,
  random: webRandom,
  md5: smallMd5,
  warn: webWarn,
  pingEveryMs: PING_EVERY_MS,
  cachedKeysMax: CACHED_KEYS_MAX,
  coordination: 'server',
} as const;

/**
 * A client of the cluster whose nodes answer at `seeds` (`ws://` or `wss://host:port`). The nodes must
 * allow the origin of the page (`--origins`). Throws CoterieError BAD_ARGUMENT.
 */
export const connect = (seeds: string | readonly string[], options: ConnectOptions = {}): Client =>
  connectOn(WEB, seeds, options);
