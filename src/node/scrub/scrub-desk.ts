/**
 * The ports of the scrub actor: looks at all rows in rounds, and repairs what is wrong. A damaged
 * row is deleted, and its partition unmarked as complete in the same commit, so that the other
 * owners refill it before it is read here again (RULES C7). The same happens where a Merkle tree
 * does not match the rows.
 *
 * A round begins with the write log, whose rows are still in memory, and the hints. A damaged hint
 * is written again if its name still makes sense. Otherwise it is dropped: anti-entropy or a
 * transfer brings the owners what it stood for (RULES C6).
 */
import type { ScrubEvent, ScrubPorts } from '../../../actors/scrub.ts';
import { hexOf, partitionId } from '../../core/base/ids.ts';
import type { Key, PartitionId } from '../../core/base/ids.ts';
import { LEAVES, NO_HASH, leafOf } from '../../core/merkle/merkle.ts';
import { Rate } from '../../core/load/rate.ts';
import type { Random } from '../../ports/random.ts';
import type { Trace } from '../../ports/trace.ts';
import type { Findings } from '../storage/audit.ts';
import type { ScrubReport } from '../telemetry/status.ts';
import type { PeerClocks } from '../peers/peer-clocks.ts';
import { nameOfHint } from '../storage/stored.ts';
import type { DeskParts } from '../background/desk-parts.ts';

export type ScrubDeskParts = DeskParts & {
  readonly clocks: Pick<PeerClocks, 'nowMs'>;
  readonly random: Random;
  readonly trace: Trace;
  readonly tell: (event: ScrubEvent) => void;
};

/** A slice is about so many small rows, or so many partitions. */
const ROWS_PER_SLICE = 256;
/** Fewer, since each holds several records: a slice takes about a millisecond. */
const LOG_ROWS_PER_SLICE = 32;
const PARTITIONS_PER_SLICE = 32;
/** The first round comes soon, so that a node that restarts often is scrubbed, too. */
const FIRST_ROUND_MS = 60_000;
/** The rows a second that checks of missed keys may read, which bounds what they cost clients. */
const MISS_ROWS_PER_SECOND = 2500;
/** A check costs as much as this many rows, besides those of its leaf. */
const MISS_ROWS_EACH = 16;

type Cursor = {
  phase: 'log' | 'hints' | 'records';
  hintsAfter: Uint8Array | undefined;
  partition: PartitionId;
  leaf: number;
  left: number;
};

export class ScrubDesk implements ScrubPorts {
  readonly #parts: ScrubDeskParts;
  readonly #found = { rows: 0, damaged: 0, misplaced: 0, miscounted: 0, logged: 0, hints: 0 };
  #missRate: Rate | undefined;
  #lastMissWork = 0;
  #cursor: Cursor | undefined;
  #rounds = 0;
  #roundEndedAtMs: number | undefined;
  #isHurried = false;

  constructor(parts: ScrubDeskParts) {
    this.#parts = parts;
  }

  /** Begins a whole round now, as fast as clients allow. */
  hurry(): void {
    if (this.#isHurried) return;
    this.#isHurried = true;
    if (this.#cursor !== undefined) this.#cursor.left = this.#parts.ring.inForce.partitions;
    this.#parts.tell({ type: 'scrub.wanted' });
  }

  /** Looks at these leaves at once, because an exchange found their tree to be wrong. */
  suspect(partition: PartitionId, leaves: readonly number[]): void {
    let next = 0;
    for (const leaf of leaves) {
      if (leaf < next) continue;
      const found = this.#parts.store.audit.look(partition, leaf, 1);
      this.#mend(partition, found);
      next = found.next;
    }
  }

  /**
   * A read found no row of `key`. A damaged page can hide rows without any error, but their hashes
   * stay in the Merkle tree, so the key's leaf is compared with its rows before the read is answered.
   */
  checkMiss(key: Key): void {
    const { ring, store, clock } = this.#parts;
    const { partition, position } = ring.placeOf(key);
    const leaf = leafOf(position, ring.inForce.partitions);
    if (store.forest.tree(partition).leafAt(leaf) === NO_HASH) return;
    // Leaves are of about the same size, so the last check tells what this one will cost.
    const cost = MISS_ROWS_EACH + this.#lastMissWork + store.buffered / MISS_ROWS_EACH;
    this.#missRate ??= new Rate(MISS_ROWS_PER_SECOND, clock.monotonicMs());
    if (this.#missRate.take(MISS_ROWS_PER_SECOND, clock.monotonicMs(), cost) > 0) return;
    const found = store.audit.look(partition, leaf, 1, key);
    this.#lastMissWork = found.work;
    this.#mend(partition, found);
    // The same page held rows of other partitions, too.
    if (found.miscounted.length > 0) this.hurry();
  }

  report(): ScrubReport {
    const endedAtMs = this.#roundEndedAtMs;
    return {
      state: this.#cursor === undefined && !this.#isHurried ? 'resting' : 'checking',
      left: this.#cursor?.left ?? 0,
      rounds: this.#rounds,
      ...this.#found,
      roundEndedMs:
        endedAtMs === undefined ? undefined : this.#parts.clock.monotonicMs() - endedAtMs,
    };
  }

  restMs(): number {
    const { config, random } = this.#parts;
    const { scrubIntervalMs } = config;
    // The actor crashed: go on at the same rows, and if they crash it each time, the node ends.
    if (this.report().state === 'checking') return 0;
    if (this.#rounds > 0) return scrubIntervalMs * (0.5 + random.fraction());
    return Math.min(scrubIntervalMs, FIRST_ROUND_MS) * random.fraction();
  }

  paceMs(): number {
    const { admission, config } = this.#parts;
    const grantedMs = admission.grant('scrub');
    return this.#isHurried ? grantedMs : Math.max(config.scrubPaceMs, grantedMs);
  }

  checkSlice(): void {
    const { ring, admission, store, tell } = this.#parts;
    const { partitions, table } = ring.inForce;
    // Without a ring nobody knows where a row belongs.
    if (table.length === 0) {
      this.#isHurried = false;
      return tell({ type: 'round.done' });
    }
    admission.begin('scrub');
    const cursor = (this.#cursor ??= this.#newRound(partitions));
    if (cursor.phase !== 'records') {
      if (cursor.phase === 'log') this.#checkLog(cursor);
      else this.#checkHints(cursor);
      return tell({ type: 'slice.checked' });
    }
    let work = 0;
    for (let looks = 0; looks < PARTITIONS_PER_SLICE && work < ROWS_PER_SLICE; looks++) {
      if (cursor.left === 0) return this.#endRound();
      const { partition, leaf } = cursor;
      const found = store.audit.look(partition, leaf, ROWS_PER_SLICE - work);
      work += found.work;
      this.#mend(partition, found);
      cursor.leaf = found.next;
      if (found.next < LEAVES) continue;
      cursor.partition = partitionId((partition + 1) % partitions);
      cursor.leaf = 0;
      cursor.left -= 1;
    }
    tell({ type: 'slice.checked' });
  }

  /** Begins at a random partition, so that each has its turn even if no round ever ends. */
  #newRound(partitions: number): Cursor {
    const partition = partitionId(this.#parts.random.integer(partitions));
    return { phase: 'log', hintsAfter: undefined, partition, leaf: 0, left: partitions };
  }

  #checkLog(cursor: Cursor): void {
    const { store, trace } = this.#parts;
    const { rows, damaged, done } = store.audit.checkLog(LOG_ROWS_PER_SLICE);
    this.#found.rows += rows;
    this.#found.logged += damaged;
    if (damaged > 0) trace.log('error', 'log.corrupt', { rows: damaged });
    if (done) cursor.phase = 'hints';
  }

  #checkHints(cursor: Cursor): void {
    const { rows, damaged, next } = this.#parts.store.hints.look(cursor.hintsAfter, ROWS_PER_SLICE);
    this.#found.rows += rows;
    this.#found.hints += damaged.length;
    if (damaged.length > 0) this.#mendHints(damaged);
    cursor.hintsAfter = next;
    if (next === undefined) cursor.phase = 'records';
  }

  #mendHints(damaged: readonly Uint8Array[]): void {
    const { store, replica, ring, clocks, trace } = this.#parts;
    const lost: Uint8Array[] = [];
    for (const name of damaged) {
      trace.log('error', 'hint.corrupt', { name: hexOf(name) });
      const hint = nameOfHint(name);
      const isTrue =
        hint !== undefined &&
        ring.nodes().includes(hint.target) &&
        replica.read(hint.key) !== undefined;
      if (isTrue) store.change(() => store.hints.keep(hint.target, hint.key, clocks.nowMs()));
      else lost.push(name);
    }
    if (lost.length > 0) store.hints.drop(lost);
    store.hints.recount();
  }

  #endRound(): void {
    const { store, clock, trace, tell } = this.#parts;
    this.#removeMisplaced(store.audit.beyond(ROWS_PER_SLICE));
    this.#cursor = undefined;
    this.#isHurried = false;
    this.#rounds += 1;
    this.#roundEndedAtMs = clock.monotonicMs();
    trace.log('info', 'scrub.done', this.#found);
    tell({ type: 'round.done' });
  }

  #mend(partition: PartitionId, { rows, damaged, misplaced, miscounted }: Findings): void {
    const { replica, completeness, store, ring, trace } = this.#parts;
    this.#found.rows += rows;
    this.#found.damaged += damaged.length;
    this.#found.miscounted += miscounted.length;
    for (const key of damaged) replica.readDamaged(key);
    this.#removeMisplaced(misplaced);
    if (miscounted.length === 0) return;
    const leaves = miscounted.map(({ leaf }) => leaf);
    trace.log('error', 'tree.miscounted', { partition, leaves });
    store.distrustRows();
    for (const { leaf, held } of miscounted) store.audit.recount(partition, leaf, held);
    if (ring.isHolder(partition)) completeness.forget([partition]);
  }

  #removeMisplaced(names: readonly Uint8Array[]): void {
    const { store, trace } = this.#parts;
    this.#found.misplaced += names.length;
    for (const name of names) {
      trace.log('error', 'record.misplaced', { name: hexOf(name) });
      store.audit.remove(name);
    }
  }
}
