/** This fault starts a node's snapshot beside its original (RULES D4). */
import type { Connection, Links } from '../../ports/links.ts';
import { decodePeerFrame, encodePeerFrame } from '../../wire/peer-codec.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';
import type { Fault } from './faults.ts';

/** An original has run for longer than its twin will, by any clock, so it must never exit. */
const [TWIN_MS_MAX, ORIGINAL_MS_MIN] = [2000, 2500];

const LINK_MESSAGES: ReadonlySet<PeerMessage['type']> = new Set(['hello', 'ping', 'pong']);

const muted = (connection: Connection): Connection => ({
  ...connection,
  send: (frame) => {
    const messages = decodePeerFrame(frame).filter(({ type }) => LINK_MESSAGES.has(type));
    if (messages.length > 0) connection.send(encodePeerFrame(messages)[0]!);
  },
});

/**
 * Lets only greetings and heartbeats out. A peer that cannot reach the original admits the twin,
 * and the checkers, which know one disk for each id, could not judge what the twin acknowledged.
 */
const withoutData = (links: Links): Links => ({
  ...links,
  dial: (address, purpose, events) => muted(links.dial(address, purpose, events)),
  listen: (accept) => links.listen((connection, purpose) => accept(muted(connection), purpose)),
});

export const TWIN: Fault = {
  perSecondMax: 0.4,
  strike: (world, { where, size }) => {
    const host = world.hosts[Math.floor(where * world.hosts.length)]!;
    if (host.node === undefined || host.clock.monotonicMs() < ORIGINAL_MS_MIN) return;
    if (host.twin?.node !== undefined) return;
    const twin = world.startTwin(host, withoutData);
    world.during(size * TWIN_MS_MAX, () => world.killTwin(twin));
  },
};
