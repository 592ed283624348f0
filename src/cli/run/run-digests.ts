/** The digests of a simulated run. They are equal on every machine while the code behaves alike. */
import { createHash } from 'node:crypto';
import type { RunResult } from '../../sim/runner/run.ts';
import type { Observer } from '../../sim/world/events.ts';

/** SHA-256 in hex: of what clients and logs said, and of every frame and every write to a disk. */
export type Digests = {
  readonly seed: number;
  readonly transcript: string;
  readonly bytes: string;
};

export class RunDigests {
  readonly #bytes = createHash('sha256');

  readonly observe: Observer = (event, atMs) => {
    if (event.type === 'frame') this.#add(`${atMs} ${event.from} ${event.to}`, event.frame);
    if (event.type !== 'written') return;
    for (const op of event.ops) {
      this.#add(`${atMs} ${event.host.id} ${op.type} ${op.table}`, op.key);
      if (op.type === 'put') this.#add('value', op.value);
    }
  };

  /** Call once, after the run that `observe` was given to. */
  finish({ seed, transcript }: RunResult): Digests {
    return {
      seed,
      transcript: createHash('sha256').update(transcript.join('\n')).digest('hex'),
      bytes: this.#bytes.digest('hex'),
    };
  }

  #add(label: string, bytes: Uint8Array): void {
    this.#bytes.update(`${label} ${bytes.length}\n`).update(bytes);
  }
}
