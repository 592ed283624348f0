/**
 * The histories of the strong keys of a chaos run. The cost of checking one grows with its length,
 * and exponentially with its writes of unknown outcome, so each key is replaced after a while.
 */
import type { Timed } from '../../src/sim/checkers/linearizability.ts';
import { lineOf, whyNotLinearizable } from '../../src/sim/checkers/register-model.ts';
import type { RegisterOperation } from '../../src/sim/checkers/register-model.ts';

export type StrongKey = {
  readonly name: string;
  readonly kind: 'register' | 'counter';
  readonly history: Timed<RegisterOperation>[];
};

/** The keys of one prefix that are in use at a time. */
const KINDS = ['register', 'register', 'counter'] as const;
const OPERATIONS_MAX = 200;
const UNKNOWN_MAX = 4;

export const takesWrites = ({ history }: StrongKey): boolean =>
  history.filter(({ endedMs }) => endedMs === Infinity).length < UNKNOWN_MAX;

export class StrongHistories {
  readonly keys: StrongKey[] = [];
  readonly #prefix: string;
  readonly #random: () => number;
  readonly #current: StrongKey[];

  constructor(prefix: string, random: () => number) {
    this.#prefix = prefix;
    this.#random = random;
    this.#current = KINDS.map((kind) => this.#newKey(kind));
  }

  /** One of the few keys for which clients compete now. */
  currentKey(): StrongKey {
    const at = Math.floor(this.#random() * KINDS.length);
    const key = this.#current[at]!;
    if (key.history.length < OPERATIONS_MAX && takesWrites(key)) return key;
    return (this.#current[at] = this.#newKey(key.kind));
  }

  /** Mostly an old key, which may have moved or been reaped since its last use. */
  anyKey(): StrongKey {
    return this.keys[Math.floor(this.#random() * this.keys.length)]!;
  }

  /** For each key that is not linearizable, the reason and its whole history. */
  violations(): readonly string[] {
    return this.keys.flatMap(({ name, history }) => {
      const reason = whyNotLinearizable(history);
      if (reason === undefined) return [];
      const lines = history.toSorted((a, b) => a.startedMs - b.startedMs).map(lineOf);
      return [`${name} is not linearizable: ${reason}`, ...lines].join('\n  ');
    });
  }

  #newKey(kind: StrongKey['kind']): StrongKey {
    const key = { name: `${this.#prefix}${kind}${this.keys.length}`, kind, history: [] };
    this.keys.push(key);
    return key;
  }
}
