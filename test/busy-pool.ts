/** Occupies libuv's threads without using the processor: each opens a pipe that has no writer. */
import { execFileSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Returns a function that frees the threads. The process cannot exit before it is called. */
export const holdThreads = () => {
  const dir = mkdtempSync(join(tmpdir(), 'coterie-pool-'));
  const pipe = join(dir, 'pipe');
  execFileSync('mkfifo', [pipe]);
  const length = Number(process.env['UV_THREADPOOL_SIZE']) || 4;
  const readers = Array.from({ length }, () => open(pipe, 'r'));
  return async () => {
    const writer = openSync(pipe, 'r+');
    await Promise.all(readers.map(async (reader) => (await reader).close()));
    closeSync(writer);
    rmSync(dir, { recursive: true });
  };
};
