/** What a soak has found: the outcomes of its requests, and the problems that fail it. */
import { CoterieError } from '../../src/client/index.ts';

export type Outcome<T> =
  | { readonly type: 'done'; readonly value: T }
  | { readonly type: 'refused' | 'unknown'; readonly code: string; readonly lacksSpace: boolean };

const PROBLEMS_KEPT = 100;

/** A Redis error has the node's code in parentheses, or comes from the client library. */
const failureOf = (error: Error): Outcome<never> => {
  if (error instanceof CoterieError) {
    const { outcome, code, details } = error;
    const lacksSpace = code === 'INSUFFICIENT_STORAGE' || details['diskFull'] === true;
    return { type: outcome, code, lacksSpace };
  }
  const code = /\(([A-Z_]+):/.exec(error.message)?.[1] ?? error.message;
  const type = error.message.startsWith('REFUSED') ? 'refused' : 'unknown';
  return { type, code, lacksSpace: code === 'INSUFFICIENT_STORAGE' };
};

export class Findings {
  /** For each kind of request, how often it was `done`, and how often each error was heard. */
  readonly requests: Record<string, Record<string, number>> = {};
  /** The first problems, in sentences. */
  readonly problems: string[] = [];
  broken = 0;

  /** Fails the run, which continues. */
  fail(...problems: readonly string[]): void {
    for (const problem of problems) {
      if (this.broken++ >= PROBLEMS_KEPT) continue;
      this.problems.push(problem);
      process.stderr.write(`FAILED: ${problem}\n`);
    }
  }

  count(kind: string, result: string): void {
    const counts = (this.requests[kind] ??= {});
    counts[result] = (counts[result] ?? 0) + 1;
  }

  async outcomeOf<T>(kind: string, request: Promise<T>): Promise<Outcome<T>> {
    const outcome = await request.then((value) => ({ type: 'done', value }) as const, failureOf);
    this.count(kind, outcome.type === 'done' ? 'done' : outcome.code);
    return outcome;
  }

  /** A kind of request that always failed has checked nothing. */
  failKindsNeverDone(): void {
    for (const [kind, counts] of Object.entries(this.requests)) {
      if (counts['done'] === undefined) this.fail(`no ${kind} succeeded`);
    }
  }
}
