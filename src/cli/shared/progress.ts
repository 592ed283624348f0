/** Progress on stderr: a line that rewrites itself on a terminal, else a new one now and then. */
import { ageText } from '../../core/base/age-text.ts';
import { bytesText } from '../../core/base/bytes-text.ts';

const TERMINAL_MS = 200;
const LOG_MS = 5000;

export class Progress {
  readonly #unit: string;
  readonly #total: number;
  readonly #isShown: boolean;
  readonly #beganMs = performance.now();
  readonly #pauseMs = process.stderr.isTTY ? TERMINAL_MS : LOG_MS;
  #isOnTerminal = false;
  #done = 0;
  #bytes = 0;
  #records = 0;
  #toldMs = performance.now();

  constructor(unit: string, total: number, isShown: boolean) {
    this.#unit = unit;
    this.#total = total;
    this.#isShown = isShown;
  }

  get done(): number {
    return this.#done;
  }

  /** `by` may be a fraction, so that a large unit has a time left before it ends. */
  step(by = 1): void {
    this.#done += by;
    this.#tell('now and then');
  }

  /** Counts for the rates, and not for the time left. */
  moved(bytes: number, records = 0): void {
    this.#bytes += bytes;
    this.#records += records;
    this.#tell('now and then');
  }

  end(): void {
    this.#tell('now');
    if (this.#isShown && process.stderr.isTTY) process.stderr.write('\n');
  }

  /** Takes the line off a terminal, until there is news: something else is to be printed. */
  clear(): void {
    if (this.#isOnTerminal) process.stderr.write('\r\x1b[K');
    this.#isOnTerminal = false;
  }

  #tell(when: 'now' | 'now and then'): void {
    const nowMs = performance.now();
    if (!this.#isShown || (when !== 'now' && nowMs - this.#toldMs < this.#pauseMs)) return;
    this.#toldMs = nowMs;
    const tookMs = Math.max(1, nowMs - this.#beganMs);
    const perSecond = (amount: number): number => Math.round((amount * 1000) / tookMs);
    // Fractions may add up to a little less than a whole.
    const parts = [`${Math.floor(this.#done + 1e-6)} of ${this.#total} ${this.#unit}`];
    if (this.#bytes > 0)
      parts.push(bytesText(this.#bytes), `${bytesText(perSecond(this.#bytes))}/s`);
    if (this.#records > 0) parts.push(`${perSecond(this.#records)} records/s`);
    if (when === 'now') parts.push(`in ${ageText(tookMs)}`);
    else if (this.#done > 0) {
      parts.push(`${ageText((tookMs / this.#done) * Math.max(0, this.#total - this.#done))} left`);
    }
    const line = parts.join(', ');
    this.#isOnTerminal = process.stderr.isTTY;
    process.stderr.write(process.stderr.isTTY ? `\r\x1b[K${line}` : `${line}\n`);
  }
}
