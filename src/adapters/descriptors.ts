/**
 * Finds out whether the process is running out of file descriptors. Nobody tells it: with none left,
 * libuv closes each new connection at once and reports no error (`uv__emfile_trick`).
 */
import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';

/** Clients leave so many descriptors to peers, health checks, metrics and reloaded files. */
const RESERVE = 8;

/** Whether fewer descriptors than the reserve are free, in this process or the whole system. */
export const areDescriptorsLow = (): boolean => {
  const opened: number[] = [];
  try {
    while (opened.length < RESERVE) opened.push(openSync(devNull, 'r'));
    return false;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code === 'EMFILE' || code === 'ENFILE';
  } finally {
    for (const descriptor of opened) closeSync(descriptor);
  }
};
