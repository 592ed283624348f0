/** Clients of the mock port that read slowly, and a node that answers them by itself. */
import { Listing } from '../../src/core/datatypes/listing.ts';
import { portWith, times } from './mock-port.ts';

export const MiB = 1 << 20;
/** These are the limits of `--memory 512MiB`. */
export const SMALL_NODE = { allClientsBytesMax: 128 * MiB };
export const VALUE = new Uint8Array(100_000);
export const VALUE_REPLY_BYTES = '$100000\r\n\r\n'.length + VALUE.length;
const each = () => times(50, VALUE);
export const LARGE = new Listing({ type: 'array', count: 50, bytes: 5e6, heldBytes: 5e6, each });
const MEDIUM = { type: 'array', items: times(9, VALUE) };
export const SMALL = { type: 'array', items: [] };

/**
 * The node answers each command after 10 ms by `resultOf`, and the `readers` take bytes at their
 * rate.
 */
export const run = (world, { seconds, resultOf, readers = [], bytesPerSecond = 1e9 }) => {
  const { asked, budget, port, time } = world;
  for (let tick = 1; tick <= seconds * 100; tick++) {
    for (const { text, reply } of asked.splice(0)) {
      const [key, ...names] = text.split(/:? /);
      reply({ type: 'operated', results: names.map((name) => resultOf(key, name)) });
    }
    for (const reader of readers) reader.read(bytesPerSecond / 100);
    time.advance(10);
    if (tick % 100 > 0) continue;
    budget.cutUnread();
    port.review();
  }
};

export const slowClients = ({ connect }, count, commands) =>
  times(count).map(() => {
    const client = connect({ isSlow: true });
    client.send(...commands);
    return client;
  });

export const gets = (count) => Array.from({ length: count }, (_, at) => `GET k${at}`);
export const statesOf = (clients) => [...new Set(clients.map(({ state }) => state))];
export const bySize = (key, name) => {
  if (name === 'expire' || name === 'del') return 1n;
  if (key === 'medium') return MEDIUM;
  return key.startsWith('large') ? LARGE : SMALL;
};

/**
 * Twenty clients have asked for a large reply and read nothing, so some of them still wait for
 * room. The others hold half of the memory.
 */
export const crowded = (world = portWith(SMALL_NODE)) => {
  const stuck = slowClients(world, 20, ['HGETALL large']);
  run(world, { seconds: 1, resultOf: bySize });
  return { ...world, stuck, served: () => stuck.filter((it) => it.unreadBytes > 0).length };
};
