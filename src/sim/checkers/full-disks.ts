/** Checks that a full disk ends a node only while it starts (RULES A14). */
import { demand } from '../runtime/invariants.ts';
import type { SimEvent } from '../world/events.ts';

const SERVES = /^(\S+) info node\.serving /;
const LACKS_SPACE = /^(\S+) fails: .*ENOSPC/;

export class FullDisks {
  /** The nodes that have served since their last start. */
  readonly #serving = new Set<string>();

  /** Throws InvariantBroken. */
  hear(event: SimEvent): void {
    if (event.type === 'started') this.#serving.delete(event.host.id);
    if (event.type !== 'said') return;
    const [, serves] = SERVES.exec(event.text) ?? [];
    if (serves !== undefined) this.#serving.add(serves);
    const [, failed] = LACKS_SPACE.exec(event.text) ?? [];
    if (failed === undefined) return;
    demand(!this.#serving.has(failed), 'a full disk stops no node', '', () => event.text);
  }
}
