/**
 * Lists the lives of the node that wrote to this data directory, and how many commits it had after
 * each, to be compared with what peers remember (witness.ts). A missing life wrote to a newer copy.
 *
 *   backup taken at 10 ──▶ life b, up to 12        peers remember: b, 12
 *   put back, at 10 ─────▶ life c, up to 15        the directory knows: a, 10 and c, 15: it lacks b
 */
import { isStartId } from '../../../core/base/ids.ts';
import type { StartId } from '../../../core/base/ids.ts';
import type { Storage, StorageOp } from '../../../ports/storage.ts';
import { decodeCbor, encodeCbor } from '../../../wire/cbor.ts';
import { META } from './meta-rows.ts';

/** Lives that are listed; of older ones only the highest count is kept. */
const LIVES_MAX = 64;
/** Stands for the count of the life that wrote the row, which the next life knows. */
const UNDER_WAY = -1;
/** This node has refilled itself since, so nothing of that life is missing. */
const MADE_UP_FOR = Number.MAX_SAFE_INTEGER;

export class Lives {
  readonly #reached: Map<StartId, number>;
  /** The highest count of lives that are no longer listed. */
  #floor: number;
  #isChanged = true;

  /** `commits`: the count of the directory when the life `start` begins. */
  constructor(storage: Storage, start: StartId, commits: number) {
    const row = storage.get('meta', META.lives);
    const [floor, lives] = row === undefined ? [commits, []] : decodeLives(row);
    this.#floor = floor;
    this.#reached = new Map(
      lives.map(([life, reached]) => [life, reached === UNDER_WAY ? commits : reached]),
    );
    this.#reached.set(start, UNDER_WAY);
    for (const [life, reached] of this.#reached) {
      if (this.#reached.size <= LIVES_MAX) break;
      this.#reached.delete(life);
      if (reached !== MADE_UP_FOR) this.#floor = Math.max(this.#floor, reached);
    }
  }

  /** Whether this directory has the first `commits` of an earlier life. */
  has(life: StartId, commits: number): boolean {
    return commits <= (this.#reached.get(life) ?? this.#floor);
  }

  /** Notes that this node refills itself with what it lacks of that life. */
  makeUpFor(life: StartId): void {
    this.#reached.set(life, MADE_UP_FOR);
    this.#isChanged = true;
  }

  /** Operations for the next commit. */
  takeOps(): readonly StorageOp[] {
    if (!this.#isChanged) return [];
    this.#isChanged = false;
    const value = encodeCbor([this.#floor, [...this.#reached]]);
    return [{ type: 'put', table: 'meta', key: META.lives, value }];
  }
}

type Row = readonly [floor: number, lives: readonly (readonly [StartId, number])[]];

export const decodeLives = (bytes: Uint8Array): Row => {
  const [floor, rows] = decodeCbor(bytes) as readonly [unknown, readonly (readonly unknown[])[]];
  const lives = rows.flatMap(([life, reached]) =>
    isStartId(life) && typeof reached === 'number' ? [[life, reached] as const] : [],
  );
  return [typeof floor === 'number' ? floor : 0, lives];
};
