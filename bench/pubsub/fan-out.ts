/**
 * One publisher, and subscribers spread over all servers. They only count bytes, since a client
 * that parses each message would be slower than either server.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import type { Socket } from 'node:net';

export const SUBSCRIBERS = 100;
const BATCH = 100;
/** The batches that the publisher may be ahead of the subscribers. */
const BATCHES_AHEAD = 4;
const SILENCE_MS_MAX = 10_000;

export const encoded = (...words: readonly string[]): string =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;

export const socketTo = (url: string): Socket => {
  const { hostname: host, port } = new URL(url);
  // A lost connection shows as missing deliveries.
  return connect({ host, port: Number(port), noDelay: true }).on('error', () => undefined);
};

/** Throws if a message is lost. */
export const deliveriesPerSecond = async (
  urls: readonly string[],
  payload: Buffer,
  seconds: number,
): Promise<number> => {
  const batch = Buffer.from(encoded('PUBLISH', 'all', String(payload)).repeat(BATCH));
  const messageBytes = encoded('message', 'all', String(payload)).length;
  const publisher = socketTo(urls[0]!).resume();
  const subscribers = Array.from({ length: SUBSCRIBERS }, (_, at) =>
    socketTo(urls[at % urls.length]!),
  );
  let silence: NodeJS.Timeout | undefined;
  try {
    for (const socket of subscribers) socket.write(encoded('SUBSCRIBE', 'all'));
    await Promise.all(subscribers.map((socket) => once(socket, 'data')));
    const beganMs = performance.now();
    let [due, heardBytes] = [0, 0];
    const missing = (): number => due - heardBytes / messageBytes;
    return await new Promise((resolve, reject) => {
      silence = setTimeout(
        () => reject(new Error(`${missing()} of ${due} deliveries were lost`)),
        seconds * 1000 + SILENCE_MS_MAX,
      );
      const goOn = (bytes: number): void => {
        heardBytes += bytes;
        const passed = (performance.now() - beganMs) / 1000;
        if (passed >= seconds) return missing() === 0 ? resolve(due / passed) : undefined;
        for (; missing() < BATCHES_AHEAD * BATCH * SUBSCRIBERS; due += BATCH * SUBSCRIBERS)
          publisher.write(batch);
      };
      for (const socket of subscribers) socket.on('data', ({ length }) => goOn(length));
      goOn(0);
    });
  } finally {
    clearTimeout(silence);
    for (const socket of [publisher, ...subscribers]) socket.destroy();
  }
};
