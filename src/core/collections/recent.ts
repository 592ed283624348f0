/**
 * Which keys have changed recently. About one unchanged key in twenty is taken for a changed one,
 * but never the reverse.
 *
 *   ── slot ──┼── slot ──┼── slot ──┼─ now      each a Bloom filter over the four words of the key's
 *    (dropped)     ▲ since │                      MD5; when full it continues in one twice as large
 */
import { uint32At } from '../base/bytes.ts';
const SLOTS = 8;
const BITS_PER_KEY = 16;
const KEYS_MIN = 1024;
const WORDS = 4;
/** Blocks of 512 bits: a line of the processor's cache. */
const BLOCK_SHIFT = 9;

type Filter = { readonly bits: Uint32Array; keys: number };
type Slot = { readonly fromMs: number; lastMs: number; readonly filters: Filter[] };

export class RecentChanges {
  readonly #slotMs: number;
  #slots: Slot[];

  /** Remembers changes for at least `spanMs`, beginning at `nowMs` (monotonic). */
  constructor(spanMs: number, nowMs: number) {
    this.#slotMs = spanMs / SLOTS;
    this.#slots = [newSlot(nowMs)];
  }

  /** The memory that its filters take. */
  get bytes(): number {
    const filters = this.#slots.flatMap((slot) => slot.filters);
    return filters.reduce((sum, { bits }) => sum + bits.byteLength, 0);
  }

  /** Records a change of the key whose MD5 is at `offset` of `bytes`. */
  add(bytes: Uint8Array, offset: number, nowMs: number): void {
    this.#turn(nowMs);
    const slot = this.#slots.at(-1)!;
    const { filters } = slot;
    slot.lastMs = nowMs;
    const last = filters.at(-1)!;
    // Or memory would grow with the number of writes, not of keys.
    if (has(last, bytes, offset)) return;
    const keysMax = (last.bits.length * 32) / BITS_PER_KEY;
    const filter = last.keys < keysMax ? last : newFilter(keysMax * 2);
    if (filter !== last) filters.push(filter);
    filter.keys += 1;
    for (let word = 0; word < WORDS; word++) {
      const bit = bitOf(filter, bytes, offset, word);
      filter.bits[bit >>> 5]! |= 1 << (bit & 31);
    }
  }

  /** Whether that key may have changed since `sinceMs`; true for times before the first slot. */
  changedSince(bytes: Uint8Array, offset: number, sinceMs: number): boolean {
    if (sinceMs < this.#slots[0]!.fromMs) return true;
    return this.#slots.some(
      ({ lastMs, filters }) =>
        lastMs >= sinceMs && filters.some((filter) => has(filter, bytes, offset)),
    );
  }

  #turn(nowMs: number): void {
    if (nowMs - this.#slots.at(-1)!.fromMs < this.#slotMs) return;
    // One slot more than SLOTS: the newest has only just begun.
    this.#slots = [...this.#slots, newSlot(nowMs)].slice(-(SLOTS + 1));
  }
}

/** The bits of one key lie side by side, so that it costs one wait for memory, not four. */
const bitOf = ({ bits }: Filter, bytes: Uint8Array, offset: number, word: number): number => {
  const block = (uint32At(bytes, offset + 4) >>> BLOCK_SHIFT) << BLOCK_SHIFT;
  const within = uint32At(bytes, offset + 4 * word) & ((1 << BLOCK_SHIFT) - 1);
  return (block | within) & (bits.length * 32 - 1);
};

const has = (filter: Filter, bytes: Uint8Array, offset: number): boolean => {
  for (let word = 0; word < WORDS; word++) {
    const bit = bitOf(filter, bytes, offset, word);
    if ((filter.bits[bit >>> 5]! & (1 << (bit & 31))) === 0) return false;
  }
  return true;
};

/** Room for `keys`, a power of two. */
const newFilter = (keys: number): Filter => ({
  bits: new Uint32Array((keys * BITS_PER_KEY) / 32),
  keys: 0,
});

const newSlot = (fromMs: number): Slot => ({
  fromMs,
  lastMs: -Infinity,
  filters: [newFilter(KEYS_MIN)],
});
