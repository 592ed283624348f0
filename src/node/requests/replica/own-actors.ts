/** The actors under which this process, and no other, may give dots (RULES A4). */
import { actorId, startOf } from '../../../core/base/ids.ts';
import type { ActorId, NodeId, StartId } from '../../../core/base/ids.ts';
import type { SavedActors } from '../../storage/meta/book-store.ts';

export class OwnActors {
  /** The one peer with which this start has left its restart token. */
  keeper: NodeId | undefined;
  readonly #start: StartId;
  /** The prefix of new actors: the id of this start, unless it has resumed an earlier one's. */
  #prefix: StartId;
  /** It never goes back, so it gives no name twice under either prefix. */
  #count = 0;
  #isDiskTrusted = true;
  #isSealed = false;

  constructor(start: StartId) {
    this.#start = this.#prefix = start;
  }

  /** Whether the node has made its last commit, which no dot may follow. */
  get isSealed(): boolean {
    return this.#isSealed;
  }

  has(actor: ActorId): boolean {
    const prefix = startOf(actor);
    return prefix === this.#prefix || prefix === this.#start;
  }

  create(): ActorId {
    return actorId(this.#prefix, this.#count++);
  }

  /** Call only with the token of these actors. Returns whether they go on. */
  resume({ prefix, count }: SavedActors): boolean {
    if (!this.#isDiskTrusted) return false;
    this.#prefix = prefix;
    this.#count = Math.max(this.#count, count);
    return true;
  }

  /** The disk may lack a dot, so actors pass neither to this start nor from it. */
  distrustDisk(): void {
    this.#isDiskTrusted = false;
    this.#prefix = this.#start;
  }

  /** Returns what to store behind the last commit of records, if the next start may go on. */
  seal(): SavedActors | undefined {
    this.#isSealed = true;
    const { keeper } = this;
    if (keeper === undefined || !this.#isDiskTrusted) return undefined;
    return { prefix: this.#prefix, count: this.#count, token: this.#start, keeper };
  }
}
