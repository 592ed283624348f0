/**
 * The ordered writes that this node has begun or forwarded, and that have no answer yet: operations,
 * conditional puts and deletes. Another node takes a key over only after them (RULES D3).
 */
import type { Key, NodeId } from '../../../core/base/ids.ts';
import { Line } from '../../../core/collections/line.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';

/** One attempt at a write of `key`, which `node` applies. */
export type Flight = {
  readonly key: Key;
  readonly node: NodeId;
  before: Flight | undefined;
  after: Flight | undefined;
};

type Wait = { readonly left: Set<Flight>; readonly done: () => void };

export class Underway {
  readonly #self: NodeId;
  readonly #ring: RingView;
  readonly #flights = new Line<Flight>();
  readonly #waits = new Set<Wait>();

  constructor(self: NodeId, ring: RingView) {
    this.#self = self;
    this.#ring = ring;
  }

  add(flight: Flight): void {
    this.#flights.add(flight);
  }

  end(flight: Flight): void {
    this.#flights.delete(flight);
    for (const wait of this.#waits) {
      if (!wait.left.delete(flight) || wait.left.size > 0) continue;
      this.#waits.delete(wait);
      wait.done();
    }
  }

  /** Calls `done` once the writes of `key` that this node is applying have been answered. */
  afterOwn(key: Key, done: () => void): void {
    this.#after((flight) => flight.node === this.#self && flight.key === key, done);
  }

  /** Calls `done` once the writes sent to `peer`, or of keys that it owns, have been answered. */
  afterThoseOf(peer: NodeId, done: () => void): void {
    // Wait for all keys that `peer` owns, not just those routed to it now, since another owner may
    // be changing its readiness phase too.
    this.#after(({ node, key }) => node === peer || this.#ring.ownersOf(key).includes(peer), done);
  }

  #after(matches: (flight: Flight) => boolean, done: () => void): void {
    const left = new Set<Flight>();
    for (let flight = this.#flights.first; flight !== undefined; flight = flight.after)
      if (matches(flight)) left.add(flight);
    if (left.size === 0) done();
    else this.#waits.add({ left, done });
  }
}
