/**
 * The memory of all Redis connections of a node. A connection *holds* its unread replies, its
 * transaction and the input that it has read ahead, and *reserves* room for replies in flight.
 */
import type { Config } from '../node/config/config.ts';

export type Usage = { readonly held: number; readonly reserved: number };

/** The whole budget, in units of `clientBufferBytesMax`. */
const TOTAL = 16;
/** Input is read ahead until this much is held, which leaves the rest for replies. */
const READ_AHEAD_UNTIL = 8;
/** A connection may reserve more than its own share until this much is held or reserved. */
const BORROW_UNTIL = 4;
/** What a connection holds is counted only above this, so that many small ones are never cut off. */
const COUNTED_FROM = 1 / 32;

const NO_USAGE: Usage = { held: 0, reserved: 0 };

export class MemoryBudget<Connection> {
  readonly #config: Pick<Config, 'clientBufferBytesMax'>;
  readonly #usages = new Map<Connection, Usage>();
  #held = 0;
  #reserved = 0;

  constructor(config: Pick<Config, 'clientBufferBytesMax'>) {
    this.#config = config;
  }

  /** The bytes of replies, unread or in flight, at which a connection stops taking commands. */
  get shareBytes(): number {
    return this.#config.clientBufferBytesMax / 2;
  }

  get mayReadAhead(): boolean {
    return this.#held < READ_AHEAD_UNTIL * this.#config.clientBufferBytesMax;
  }

  record(connection: Connection, usage: Usage): void {
    const { reserved } = usage;
    const held = usage.held > COUNTED_FROM * this.#config.clientBufferBytesMax ? usage.held : 0;
    const before = this.#usages.get(connection) ?? NO_USAGE;
    this.#held += held - before.held;
    this.#reserved += reserved - before.reserved;
    if (held + reserved === 0) this.#usages.delete(connection);
    else this.#usages.set(connection, { held, reserved });
  }

  /** How many bytes of replies `connection` may have now, unread or in flight. */
  allowanceOf(connection: Connection, limit: 'own share' | 'may borrow'): number {
    const unit = this.#config.clientBufferBytesMax;
    const own = this.#usages.get(connection) ?? NO_USAGE;
    const others = this.#held + this.#reserved - own.held - own.reserved;
    const share = Math.min(this.shareBytes, TOTAL * unit - others);
    return limit === 'own share' ? share : Math.max(share, BORROW_UNTIL * unit - others);
  }

  /** The connection that holds the most, if all together hold more than the budget. */
  connectionToCut(): Connection | undefined {
    if (this.#held <= TOTAL * this.#config.clientBufferBytesMax) return undefined;
    return [...this.#usages].reduce((a, b) => (b[1].held > a[1].held ? b : a))[0];
  }
}
