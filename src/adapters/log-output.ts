/**
 * Where log lines go. No output waits for its reader: a node whose log is not read must go on
 * serving. Lines that cannot be written wait in a bounded backlog, and further ones are dropped.
 */
import { writeSync } from 'node:fs';
import { setTimeout } from 'node:timers';
import { utf8 } from '../core/base/bytes.ts';

/** `write` returns false if it dropped the text. It never waits, and never throws. */
export type LogOutput = { write(text: string): boolean };

/** What a program may give a node to log to: a stream, or anything else that takes lines. */
export type LogDestination = { write(line: string): void; readonly writableLength?: number };

/** Some two thousand lines: a reader that pauses briefly misses nothing. */
export const BACKLOG_BYTES_MAX = 256 * 1024;
const RETRY_MS = 20;
/** How long an exiting process waits for a slow reader, since the last lines say why it ends. */
const EXIT_WAIT_MS = 500;
const REPORT_RETRY_MS = 250;

const FILE_DESCRIPTORS = { stdout: 1, stderr: 2 } as const;
type StandardName = keyof typeof FILE_DESCRIPTORS;

/** Node.js has no public way to choose whether a standard stream blocks. Files have no handle. */
type StandardStream = {
  readonly isTTY?: boolean;
  readonly _handle?: { setBlocking?(isBlocking: boolean): void };
};

class StandardOutput implements LogOutput {
  readonly #name: StandardName;
  readonly #backlog: Uint8Array[] = [];
  #backlogBytes = 0;
  #willRetry = false;

  constructor(name: StandardName) {
    this.#name = name;
    process.once('exit', () => this.#flushAtExit());
  }

  write(text: string): boolean {
    if (this.#backlogBytes >= BACKLOG_BYTES_MAX) this.#flush();
    if (this.#backlogBytes >= BACKLOG_BYTES_MAX) return false;
    // With `Buffer.from`, each line that waits would keep a whole slab of Buffer's pool alive.
    const bytes = utf8.encode(text);
    this.#backlog.push(bytes);
    this.#backlogBytes += bytes.length;
    this.#flushOrRetry();
    return true;
  }

  #flushOrRetry(): void {
    if (this.#flush() === 'written' || this.#willRetry) return;
    this.#willRetry = true;
    setTimeout(() => {
      this.#willRetry = false;
      this.#flushOrRetry();
    }, RETRY_MS).unref();
  }

  /** Writes what the system takes now. `failed`: the disk is full, say, or the reader is gone. */
  #flush(): 'written' | 'busy' | 'failed' {
    const { _handle: handle, isTTY } = process[this.#name] as StandardStream;
    // This is needed each time, since any process that shares a pipe can make it block for all of them.
    if (process.platform !== 'win32') handle?.setBlocking?.(false);
    try {
      for (let next = this.#backlog[0]; next !== undefined; next = this.#backlog[0]) {
        const written = writeSync(FILE_DESCRIPTORS[this.#name], next);
        this.#backlogBytes -= written;
        if (written === next.length) this.#backlog.shift();
        else this.#backlog[0] = next.subarray(written);
      }
      return 'written';
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'EAGAIN' ? 'busy' : 'failed';
    } finally {
      // The program around us relies on a terminal that blocks, as Node.js sets it up.
      if (isTTY === true) handle?.setBlocking?.(true);
    }
  }

  #flushAtExit(): void {
    if (this.#backlog.length === 0) return;
    const neverChanged = new Int32Array(new SharedArrayBuffer(4));
    for (let waitedMs = 0; waitedMs < EXIT_WAIT_MS; waitedMs += RETRY_MS) {
      if (this.#flush() !== 'busy') return;
      Atomics.wait(neverChanged, 0, 0, RETRY_MS);
    }
  }
}

const standardOutputs: Partial<Record<StandardName, LogOutput>> = {};

/** One for the whole process, so that half a line is never followed by another node's line. */
export const standardOutput = (name: StandardName): LogOutput =>
  (standardOutputs[name] ??= new StandardOutput(name));

/** A destination that throws, or a stream that holds a full backlog, loses the line. */
export const outputTo = (destination: LogDestination): LogOutput => {
  const { isTTY, fd } = destination as { readonly isTTY?: boolean; readonly fd?: number };
  // The stream of a terminal blocks instead of buffering.
  if (isTTY === true && (fd === 1 || fd === 2)) {
    return standardOutput(fd === 1 ? 'stdout' : 'stderr');
  }
  return {
    write: (text) => {
      if ((destination.writableLength ?? 0) >= BACKLOG_BYTES_MAX) return false;
      try {
        destination.write(text);
        return true;
      } catch {
        return false;
      }
    },
  };
};

/** Counts dropped lines, and reports them in the log as soon as it takes lines again. */
export class DroppedLines {
  readonly #report: (lines: number) => boolean;
  #unreported = 0;

  /** `report` writes a line about so many lines, and returns false if that was dropped, too. */
  constructor(report: (lines: number) => boolean) {
    this.#report = report;
  }

  add(): void {
    this.#unreported += 1;
    if (this.#unreported === 1) this.#reportLater();
  }

  #reportLater(): void {
    setTimeout(() => {
      if (this.#report(this.#unreported)) this.#unreported = 0;
      else this.#reportLater();
    }, REPORT_RETRY_MS).unref();
  }
}
