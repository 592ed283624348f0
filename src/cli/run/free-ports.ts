/** Ports for nodes that start on one machine. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import type { Server } from 'node:net';

/** Below the ports that systems assign, so that none is taken while its node is down. */
const FIRST = 12_000;
const LAST = 31_999;

/**
 * A process takes its ports from blocks of this size, and listens on the first port of each until it
 * ends. Other processes skip such a block, so they never take the port of a node that is down.
 */
const BLOCK_PORTS = 50;
const BLOCKS = (LAST + 1 - FIRST) / BLOCK_PORTS;

/** Ports of this process's blocks that have not been returned yet. */
const reserved: number[] = [];

/** `count` different TCP ports of the loopback address that were free a moment ago. */
export const freePorts = async (count: number): Promise<readonly number[]> => {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = reserved.shift();
    if (port === undefined) await reserveBlock();
    else if (await isFree(port)) ports.push(port);
  }
  return ports;
};

const reserveBlock = async (): Promise<void> => {
  const start = Math.floor(Math.random() * BLOCKS);
  for (let tried = 0; tried < BLOCKS; tried++) {
    const first = FIRST + ((start + tried) % BLOCKS) * BLOCK_PORTS;
    const marker = await listenOn(first);
    if (marker === undefined) continue;
    marker.unref();
    for (let offset = 1; offset < BLOCK_PORTS; offset++) reserved.push(first + offset);
    return;
  }
  throw new Error(`no free port from ${FIRST} to ${LAST}`);
};

export const isFree = async (port: number): Promise<boolean> => {
  const server = await listenOn(port);
  if (server === undefined) return false;
  server.close();
  await once(server, 'close');
  return true;
};

const listenOn = async (port: number): Promise<Server | undefined> => {
  const server = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1');
  try {
    await once(server, 'listening');
    return server;
  } catch (error) {
    // EACCES: some systems reserve ranges.
    if (['EADDRINUSE', 'EACCES'].includes((error as NodeJS.ErrnoException).code!)) return undefined;
    throw error;
  }
};
