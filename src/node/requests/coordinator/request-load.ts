/** Counts the requests that wait at this node, in all and for each key, and says when there is no room. */
import type { Key } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import type { FailedReply } from '../../../wire/peer-messages.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import type { AdmissionDesk } from '../background/admission-desk.ts';
import type { CoordinatorPorts } from './coordinator-ports.ts';
import { Crowds } from './crowds.ts';
import type { Nursery } from './nursery.ts';
import { overloaded } from './refusals.ts';
import { Throttle } from './throttle.ts';
import type { ThrottleParts } from './throttle.ts';

export type RequestLoadParts = Pick<ThrottleParts, 'clock' | 'config' | 'busyMs'> & {
  readonly ring: RingView;
  readonly nursery: Nursery;
  readonly ports: CoordinatorPorts;
  readonly admission: AdmissionDesk;
};

export type Kind = 'read' | 'write';
type Hear<Reply> = (reply: Reply) => void;

/** A key is hot at a node where so many requests for it are unanswered (A16). */
const HOT_FROM = knob('batches.hotFrom', 4, [1, 2]);

export class RequestLoad {
  /** So many rounds wait for the stage `apply`, and have no get that would count for them. */
  roundsWithoutRead = 0;
  /** The unanswered reads of many keys count as so many requests (A30). */
  weightOfMany = 0;
  readonly #parts: RequestLoadParts;
  readonly #throttle: Throttle;
  readonly #reads = new Crowds();
  /** These include repairs, and puts that are still reading. */
  readonly #writes = new Crowds();
  /** The writes that are in batches. */
  readonly #batched = new Crowds();

  constructor(parts: RequestLoadParts) {
    this.#parts = parts;
    const { clock, config, nursery, busyMs } = parts;
    const [waiting, begun] = [() => this.waiting, () => nursery.upcoming];
    this.#throttle = new Throttle({ clock, config, waiting, begun, busyMs });
  }

  /** Requests of clients that are not answered yet. */
  get waiting(): number {
    const { nursery, ports } = this.#parts;
    // Once the node has stopped nobody is left to answer.
    if (nursery.alive === 0) return 0;
    const coordinated = ports.putReplies.size + ports.getReplies.size;
    return coordinated + this.roundsWithoutRead + this.weightOfMany;
  }

  /** How many requests may wait now. */
  get room(): number {
    return this.#throttle.room;
  }

  /** Whether this node has no capacity for a hedged request (D8). */
  get isBusy(): boolean {
    return this.#parts.nursery.isFull || this.#throttle.isBusy;
  }

  /** Whether a request would be refused now, whatever its key. */
  isFull(headroom = 0): boolean {
    return this.#parts.nursery.isFull || this.#throttle.isFull(headroom);
  }

  /** Why a write of `key` cannot be taken now, if so. */
  overload(key: Key, headroom = 0): FailedReply | undefined {
    const { fingerprint } = this.#parts.ring.placeOf(key);
    const reads = Math.min(this.#reads.of(fingerprint), this.#keyQuarter);
    return this.#refusalOf(
      this.#writes.of(fingerprint) + reads,
      this.#batched.of(fingerprint) + reads,
      headroom,
    );
  }

  /** A key's reads and writes share half of the throttle, and each kind leaves the other this much. */
  get #keyQuarter(): number {
    return Math.floor(this.#throttle.room / 4);
  }

  /** Why a read cannot be taken now, if so. */
  nodeRefusal(): FailedReply | undefined {
    return this.#refusalOf();
  }

  #refusalOf(alike = 0, batched = 0, headroom = 0): FailedReply | undefined {
    const { nursery } = this.#parts;
    if (nursery.isFull) return overloaded(nursery.alive);
    return this.#throttle.refusal(alike, batched, headroom);
  }

  /** Returns the number of unanswered reads of `key` if a further one must wait for them, or else 0. */
  blockingReads(key: Key): number {
    const { fingerprint } = this.#parts.ring.placeOf(key);
    const reads = this.#reads.of(fingerprint);
    const writes = Math.min(this.#writes.of(fingerprint), this.#keyQuarter);
    return this.#throttle.fillsHalf(reads + writes) ? reads : 0;
  }

  isHot(key: Key): boolean {
    const { fingerprint } = this.#parts.ring.placeOf(key);
    return this.#reads.of(fingerprint) + this.#writes.of(fingerprint) >= HOT_FROM.value;
  }

  /**
   * Counts a request among those for its key until `reply` is called, and times it for admission.
   * The read ahead of a put counts in the `crowd` of writes.
   */
  counted<Reply>(kind: Kind, key: Key, reply: Hear<Reply>, crowd: Kind = kind): Hear<Reply> {
    const { admission, ring } = this.#parts;
    const crowds = crowd === 'read' ? this.#reads : this.#writes;
    return admission.timed(kind, crowds.joined(ring.placeOf(key).fingerprint, reply));
  }

  countedInBatch<Reply>(key: Key, reply: Hear<Reply>): Hear<Reply> {
    const { fingerprint } = this.#parts.ring.placeOf(key);
    return this.counted('write', key, this.#batched.joined(fingerprint, reply));
  }
}
