/** Tells a user who gave `--url` a Redis port that the commands need the node's other port. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { usage } from './exit.ts';

const PROBE_MS = 1000;

const wrongPort = (url: string): Error =>
  usage(
    `${url} is a Redis port. --url takes the node's client port (--listen), such as ws://127.0.0.1:7400`,
  );

/** Throws a usage failure if `urls` has a `redis://` address. */
export const refuseRedisAddress = (urls: string): void => {
  const [address] = /rediss?:\/\/.*/i.exec(urls) ?? [];
  if (address !== undefined) throw wrongPort(address);
};

/** Redis itself hangs up on a WebSocket handshake, but so does a port with TLS: a PING tells which. */
export const refuseRedisPort = async (
  urls: readonly string[],
  { message }: Error,
): Promise<void> => {
  if (!/hang up|ECONNRESET|Parse Error|is a Redis port/.test(message)) return;
  const areRedis = await Promise.all(urls.map((url) => speaksRedis(url).catch(() => false)));
  // Otherwise a node may have got the request, and the user must hear its outcome.
  if (areRedis.every(Boolean)) throw wrongPort(urls[0]!);
};

const speaksRedis = async (url: string): Promise<boolean> => {
  const { protocol, hostname, port } = new URL(url);
  if (port === '') return false;
  const address = { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port) };
  const socket = protocol === 'wss:' ? connectTls(address) : connect(address);
  try {
    socket.setTimeout(PROBE_MS, () => socket.destroy()).write('PING\r\n');
    const [reply] = await Promise.race([once(socket, 'data'), once(socket, 'close')]);
    return /^(?:\+PONG|-[A-Z]+ )/.test(String(reply));
  } finally {
    socket.destroy();
  }
};
