/** Logs slow requests and keeps the last of them, without their values. */
import type { Key } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import type { TraceFacts } from '../../../ports/trace.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import { rateLimited } from '../../runtime/telemetry/log-rate.ts';
import { loggedKey, shownKey } from '../../runtime/telemetry/shown-keys.ts';
import type { KeyDisplay } from '../../runtime/telemetry/shown-keys.ts';
import type { ClientIdentity } from './connections.ts';

export type SlowRequest = {
  readonly op: string;
  readonly command: string;
  readonly ms: number;
  readonly outcome: string;
  /** About the size of the request and its reply together. */
  readonly bytes: number;
  readonly key?: Key;
  readonly client?: ClientIdentity;
  /** Its name for `coterie story`. */
  readonly request?: string;
  readonly deadRows?: number;
  /** Only the log has these facts. */
  readonly logged?: TraceFacts;
};

type Numbered = { readonly id: number; readonly atMs: number };
type Shown = Omit<SlowRequest, 'key' | 'logged'> & { readonly key?: string };
export type SlowEntry = Numbered & Shown;

export type SlowLogParts = Pick<NodeBasics, 'clock' | 'digest' | 'trace'> & {
  readonly keys: KeyDisplay;
};

/** At most this many slow requests are logged per second, since more would add no information. */
export const SLOW_LOGS_PER_SECOND = 10;
const KEPT_MAX = knob('slow.keptMax', 128, [1]);

export class SlowLog {
  readonly #parts: SlowLogParts;
  readonly #limited: ReturnType<typeof rateLimited>;
  readonly #kept: (Numbered & { readonly slow: SlowRequest })[] = [];
  #nextId = 0;

  constructor(parts: SlowLogParts) {
    this.#parts = parts;
    this.#limited = rateLimited(SLOW_LOGS_PER_SECOND, parts.clock);
  }

  get length(): number {
    return this.#kept.length;
  }

  add(slow: SlowRequest): void {
    this.#kept.push({ id: this.#nextId++, atMs: Math.floor(this.#parts.clock.wallMs()), slow });
    if (this.#kept.length > KEPT_MAX.value) this.#kept.shift();
    this.log(slow);
  }

  log(slow: SlowRequest): void {
    const { trace } = this.#parts;
    this.#limited((unsaid) =>
      trace.log('warn', 'request.slow', {
        ...this.#shown(slow, loggedKey),
        ...slow.logged,
        ...unsaid,
      }),
    );
  }

  /** The newest comes first. */
  newest(many = Infinity): readonly SlowEntry[] {
    const kept = this.#kept.toReversed().slice(0, many);
    return kept.map(({ id, atMs, slow }) => Object.assign({ id, atMs }, this.#shown(slow)));
  }

  clear(): void {
    this.#kept.length = 0;
  }

  /** Escapes or hashes the key only when it is shown, since overload makes every request slow. */
  #shown(slow: SlowRequest, show: typeof shownKey = shownKey): Shown {
    const { key, logged: _logged, ...rest } = slow;
    const { keys, digest } = this.#parts;
    const shown = key === undefined ? {} : { key: show(key, keys, digest) };
    return { ...rest, ms: Math.round(rest.ms), ...shown };
  }
}
