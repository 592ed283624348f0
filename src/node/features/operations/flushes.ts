/**
 * The flushes in progress that this node knows of, and the keys that each must spare (RULES T14).
 * A flush that is unknown here spares nothing.
 */
import { hexOf } from '../../../core/base/ids.ts';
import type { Key } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import type { FlushNotice } from '../../../wire/operation-messages.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';

type Dependencies = Pick<NodeBasics, 'self' | 'clock' | 'random' | 'send'> & {
  readonly ring: Pick<RingView, 'nodesOfSite'>;
};

type Flush = { readonly spared: Set<Key>; bytes: number; heardAtMs: number };

/** Beyond this many, the oldest flush is forgotten. */
const FLUSHES_MAX = 16;
/** The memory for the spared keys of all flushes. */
const BYTES_MAX = knob('flush.sparedBytes', 16 * 2 ** 20, [256]);
/** What a spared key takes besides its own bytes. */
const KEY_BYTES = 64;
/** A flush that sends nothing for this long is taken to have ended, ms. */
const SILENCE_MS = 60_000;

export class Flushes {
  readonly #dependencies: Dependencies;
  readonly #open = new Map<string, Flush>();
  #bytes = 0;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  get isAnyOpen(): boolean {
    return this.#open.size > 0;
  }

  /** Announces a flush to the site, and runs it. Each of its deletes must carry the id. */
  async run(flush: (id: string) => Promise<void>): Promise<void> {
    const id = hexOf(this.#dependencies.random.bytes(8));
    this.#announce({ type: 'flush', id, isOver: false });
    await flush(id).finally(() => this.#announce({ type: 'flush', id, isOver: true }));
  }

  heard({ id, isOver }: FlushNotice): void {
    if (isOver) this.#forget(id);
    else this.#opened(id);
  }

  /** A delete also tells of its flush, in case the notice was lost. */
  spares(id: string, key: Key): boolean {
    return this.#opened(id).spared.has(key);
  }

  /** Call when `key` has been written, and holds nothing from before that write. */
  renewed(key: Key): void {
    const bytes = key.length + KEY_BYTES;
    for (const flush of this.#open.values()) {
      if (flush.spared.has(key) || this.#bytes + bytes > BYTES_MAX.value) continue;
      flush.spared.add(key);
      flush.bytes += bytes;
      this.#bytes += bytes;
    }
  }

  forgetSilent(): void {
    const nowMs = this.#dependencies.clock.monotonicMs();
    for (const [id, { heardAtMs }] of this.#open)
      if (nowMs - heardAtMs > SILENCE_MS) this.#forget(id);
  }

  #announce(notice: FlushNotice): void {
    const { self, ring, send } = this.#dependencies;
    this.heard(notice);
    for (const node of ring.nodesOfSite()) if (node !== self) send(node, notice);
  }

  #opened(id: string): Flush {
    const flush = this.#open.get(id) ?? { spared: new Set(), bytes: 0, heardAtMs: 0 };
    flush.heardAtMs = this.#dependencies.clock.monotonicMs();
    this.#open.set(id, flush);
    if (this.#open.size > FLUSHES_MAX) this.#forget(this.#open.keys().next().value!);
    return flush;
  }

  #forget(id: string): void {
    this.#bytes -= this.#open.get(id)?.bytes ?? 0;
    this.#open.delete(id);
  }
}
