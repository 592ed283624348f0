/** What the stories of typed keys share. */
import { keyOfText } from '../../src/core/base/ids.ts';
import { clusterOf } from './cluster.ts';

export const KEY = keyOfText('k');
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

export const requestOf = (line, more = {}) => ({
  type: 'operate',
  key: KEY,
  commands: line.split('; ').map((command) => {
    const [name, ...args] = command.split(' ');
    return { name, args: args.map((arg) => encoder.encode(arg)) };
  }),
  stopsAtError: false,
  timeoutMs: 3000,
  ...more,
});

const plain = (result) => {
  if (result instanceof Uint8Array) return decoder.decode(result);
  if (typeof result === 'bigint') return Number(result);
  return result === null ? null : (result.text ?? result.items.map(plain).toSorted());
};

export const lastOf = (reply) =>
  reply.type === 'failed' ? reply.code : plain(reply.results.at(-1));

/** Sends `request`; the result gets `reply` and `atMs` once it is answered. */
export const send = (world, at, request) => {
  const sent = { sentMs: world.clock.nowMs };
  world.ask(world.hosts[at], request, (reply) =>
    Object.assign(sent, { reply, atMs: world.clock.nowMs }),
  );
  return sent;
};

export const typed = (options = {}) => {
  const made = clusterOf({ seed: 1, nodes: 3, ...options });
  const { world } = made;
  world.clock.advance(5000);
  const run = (at, line, more = {}, waitMs = 500) =>
    lastOf(made.ask(at, requestOf(line, more), waitMs));
  const [owner] = world.hosts[0].node.ringView.ownersOf(KEY);
  const first = world.hosts.findIndex(({ id }) => id === owner);
  return { ...made, run, first, second: (first + 1) % 3 };
};
