/**
 * When the next page may be asked for. Clients come first, on both nodes (paper § 6.5). Partitions move
 * at a floor rate even so, unless clients are overloaded. That floor leaves them half of the time of a
 * node whose reads are cold. Partitions that are short of a copy have another floor, which never gives
 * way. An operator's limits always hold.
 */
import type { NodeId } from '../../../core/base/ids.ts';
import { NOTHING_CARRIED } from '../../../core/load/admission.ts';
import type { StreamLimit } from '../../../core/load/stream-report.ts';
import type { DeskParts } from '../../requests/background/desk-parts.ts';
import { batchBytesThatFit } from '../../runtime/config/config-checks.ts';
import type { StepLength } from '../../storage/rows/read-steps.ts';
import type { PageSize } from './stream.ts';

type PaceParts = Pick<DeskParts, 'admission' | 'clock' | 'config' | 'store'>;

export type PagePaced = PageSize & {
  readonly source: NodeId;
  readonly askedAtMs: number;
  /** How long it took to check and buffer the rows. */
  readonly heldMs: number;
  /** The rest that the source asks for. */
  readonly sourceRestMs: number;
  readonly sourceColdRestMs: number;
  readonly isShortOfCopy: boolean;
};

/** A request may wait for one page to be read or stored, so pages are smaller among clients. */
const SHARE_AMONG_CLIENTS = 1 / 4;
/** `repairPaceMs` is a pause after this many rows. */
const ROWS_PER_PAUSE = 128;

/** The largest page that this node reads or takes now. */
export const pageBytesNow = ({
  admission,
  config,
}: Pick<PaceParts, 'admission' | 'config'>): number => {
  const { pageBytes, windowPages, bytesPerSecondMax } = config.streams;
  return Math.ceil(
    Math.min(
      admission.isAlone ? pageBytes : pageBytes * SHARE_AMONG_CLIENTS,
      // Half of the write buffer, and of a link's queue, is left to clients.
      Math.min(config.replica.bufferedBytesMax, config.peerBufferBytesMax) / (2 * windowPages),
      batchBytesThatFit(config),
      bytesPerSecondMax || Infinity,
    ),
  );
};

/** Missing copies would not reach their floor in short steps, each of which costs a round trip. */
export const stepLengthNow = ({ admission }: PaceParts, isShortOfCopy = false): StepLength =>
  admission.isAlone || isShortOfCopy ? 'long' : 'short';

/** The rest after cold reads, which the floor of moves and backups does not shorten, ms. */
export const coldRestMsNow = ({ admission, clock, store }: PaceParts): number =>
  admission.isAlone ? 0 : Math.max(0, store.steps.restedAtMs - clock.monotonicMs());

export class StreamPace {
  readonly #parts: PaceParts;
  /** When this node has rested enough for its clients, and when each source has. */
  #restedAtMs = -Infinity;
  readonly #sourceRestedAtMs = new Map<NodeId, number>();
  readonly #sourceColdRestedAtMs = new Map<NodeId, number>();
  /** When the pages so far are within the floor rate, and within the operator's limits. */
  #floorAtMs = -Infinity;
  #allowedAtMs = -Infinity;
  #limit: StreamLimit = 'capacity';
  #needsRests = false;
  #isFilling = false;

  constructor(parts: PaceParts) {
    this.#parts = parts;
  }

  /** What the page after the last one had to wait for. */
  get limit(): StreamLimit {
    return this.#limit;
  }

  /** Among clients a move begins with a rest, since every node has just computed a new ring. */
  filling(isFilling: boolean): void {
    const { admission, clock, config } = this.#parts;
    if (isFilling && !this.#isFilling && !admission.isAlone) {
      this.#restedAtMs = clock.monotonicMs() + config.admission.restMaxMs;
      this.#needsRests = true;
    }
    this.#isFilling = isFilling;
  }

  /** By the monotonic clock. */
  nextPageAtMs(source: NodeId, isShortOfCopy: boolean): number {
    const restedAtMs = Math.max(this.#restedAtMs, this.#sourceRestedAtMs.get(source) ?? -Infinity);
    const floorAtMs = this.#hasFloor(isShortOfCopy) ? this.#floorAtMs : Infinity;
    const coldAtMs = isShortOfCopy ? -Infinity : this.#coldRestedAtMs(source);
    return Math.max(this.#allowedAtMs, Math.min(restedAtMs, Math.max(floorAtMs, coldAtMs)));
  }

  /** The size of the next page. Small steps would not reach the floor rate. */
  pageBytes(isShortOfCopy: boolean): number {
    const stepBytes = this.#hasFloor(isShortOfCopy) ? Infinity : this.#parts.admission.stepBytes;
    return Math.min(pageBytesNow(this.#parts), stepBytes);
  }

  /**
   * Whether `source` is not asked while pages of `paging` are under way. When pages are followed by
   * rests, each source sends one at a time. When this node needs the rests, all of them together do.
   */
  waitsFor(paging: readonly NodeId[], source: NodeId, isShortOfCopy: boolean): boolean {
    if (this.#needsRests && !this.#hasFloor(isShortOfCopy)) return paging.length > 0;
    return (
      (this.#limit !== 'capacity' || this.#parts.config.repairPaceMs > 0) && paging.includes(source)
    );
  }

  charge(page: PagePaced): void {
    const { rows, bytes, weight, askedAtMs, source } = page;
    const { admission, clock, config } = this.#parts;
    const { bytesPerSecondMax } = config.streams;
    const nowMs = clock.monotonicMs();
    const carried = { ...NOTHING_CARRIED, bytes: weight, heldMs: page.heldMs };
    this.#restedAtMs = nowMs + admission.charge('transfer', carried, nowMs - askedAtMs);
    this.#needsRests = this.#restedAtMs > nowMs;
    const sourceRestMs = Math.min(page.sourceRestMs, config.admission.restMaxMs);
    this.#sourceRestedAtMs.set(source, nowMs + sourceRestMs);
    this.#sourceColdRestedAtMs.set(source, nowMs + page.sourceColdRestMs);
    const atFloorMs = msFor(bytes, this.#floorOf(page.isShortOfCopy));
    // Of what came faster than the floor, no more than a window is made up for by rest.
    const aheadMsMax = config.streams.windowPages * atFloorMs;
    this.#floorAtMs = Math.min(
      Math.max(this.#floorAtMs, askedAtMs) + atFloorMs,
      nowMs + aheadMsMax,
    );
    const pausesMs = config.repairPaceMs * Math.ceil(rows / ROWS_PER_PAUSE);
    this.#allowedAtMs =
      Math.max(this.#allowedAtMs, askedAtMs) + Math.max(msFor(bytes, bytesPerSecondMax), pausesMs);
    const nextMs = this.nextPageAtMs(source, page.isShortOfCopy);
    if (nextMs <= nowMs) this.#limit = 'capacity';
    else this.#limit = nextMs === this.#allowedAtMs ? 'settings' : 'clients';
  }

  /** This node reads too, to name the rows that it has. */
  #coldRestedAtMs(source: NodeId): number {
    const { restedAtMs } = this.#parts.store.steps;
    return Math.max(restedAtMs, this.#sourceColdRestedAtMs.get(source) ?? -Infinity);
  }

  #hasFloor(isShortOfCopy: boolean): boolean {
    return this.#floorOf(isShortOfCopy) > 0;
  }

  #floorOf(isShortOfCopy: boolean): number {
    const { admission, config } = this.#parts;
    if (isShortOfCopy) return config.streams.bytesPerSecondMin;
    return admission.isOverloaded ? 0 : config.streams.moveBytesPerSecondMin;
  }
}

/** A rate of 0 is no rate. */
const msFor = (bytes: number, bytesPerSecond: number): number =>
  bytesPerSecond === 0 ? 0 : (1000 * bytes) / bytesPerSecond;
