/** Reports what the system and V8 say about the memory of this process. */
import { readFileSync } from 'node:fs';
import { freemem, totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';

/** Returns the memory limit of the container or control group, if there is one. */
export const containerBytes = (): number | undefined => {
  // Without a limit, versions of Node.js say undefined, 0, or more than the machine has.
  const bytes = process.constrainedMemory();
  return bytes > 0 && bytes < totalmem() ? bytes : undefined;
};

/** Estimates how much of the files that this process reads can stay in the page cache. */
export const pageCacheRoomBytes = (): number => {
  // macOS does not count the present cache as free.
  const freeBytes = process.platform === 'darwin' ? totalmem() / 2 : freemem();
  return Math.min(freeBytes, (containerBytes() ?? Infinity) - residentBytes());
};

export const heapLimitBytes = (): number => getHeapStatistics().heap_size_limit;

/** On Linux the result leaves out the pages of mapped files, which the kernel can drop. */
export const residentBytes = (): number => {
  try {
    const kib = /^RssAnon:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[1];
    return kib === undefined ? process.memoryUsage.rss() : 1024 * Number(kib);
  } catch {
    // Even `rss` needs a file descriptor on Linux, and there may be none left.
    return process.platform === 'linux' ? 0 : process.memoryUsage.rss();
  }
};
