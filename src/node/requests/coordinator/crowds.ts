/** Counts the requests for each key that wait at this node. */
import { uint32At } from '../../../core/base/bytes.ts';

const SLOTS = 2 ** 14;

/**
 * Keys are told apart by 14 bits of their fingerprints, so one in 16,384 shares the fate of a hot key.
 * A map by key would leave garbage in the old generation with each request (core/number-map.ts).
 */
export class Crowds {
  readonly #waiting = new Uint32Array(SLOTS);

  /** Requests for the key with `fingerprint` that are not answered yet. */
  of(fingerprint: Uint8Array): number {
    return this.#waiting[slotOf(fingerprint)]!;
  }

  /** Counts one more request for that key, until the returned function passes on its answer. */
  joined<Reply>(fingerprint: Uint8Array, reply: (reply: Reply) => void): (reply: Reply) => void {
    const slot = slotOf(fingerprint);
    this.#waiting[slot]! += 1;
    return (answer) => {
      this.#waiting[slot]! -= 1;
      reply(answer);
    };
  }
}

/** By its last bits: the first ones are those of its partition. */
const slotOf = (fingerprint: Uint8Array): number =>
  uint32At(fingerprint, fingerprint.length - 4) & (SLOTS - 1);
