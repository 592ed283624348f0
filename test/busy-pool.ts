/** Occupies libuv's threads without using the processor: each waits for a pipe that nobody writes to. */
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { closeSync, mkdtempSync, openSync, read, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const length = Number(process.env['UV_THREADPOOL_SIZE']) || 4;

/** Returns a function that frees the threads. The process cannot exit before it is called. */
export const holdThreads = () => (process.platform === 'win32' ? readNamedPipes() : openFifo());

const readNamedPipes = () => {
  const releases = Array.from({ length }, () => {
    const pipe = String.raw`\\.\pipe\coterie-pool-${randomUUID()}`;
    const server = createServer().listen(pipe);
    const writer = new Promise((resolve) => server.once('connection', resolve));
    const reader = openSync(pipe, 'r+');
    const reading = new Promise((resolve) => read(reader, resolve));
    return async () => {
      (await writer).destroy();
      await reading;
      closeSync(reader);
      server.close();
    };
  });
  return () => Promise.all(releases.map((release) => release()));
};

const openFifo = () => {
  const dir = mkdtempSync(join(tmpdir(), 'coterie-pool-'));
  const pipe = join(dir, 'pipe');
  execFileSync('mkfifo', [pipe]);
  const readers = Array.from({ length }, () => open(pipe, 'r'));
  return async () => {
    const writer = openSync(pipe, 'r+');
    await Promise.all(readers.map(async (reader) => (await reader).close()));
    closeSync(writer);
    rmSync(dir, { recursive: true });
  };
};
