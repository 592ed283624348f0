/** Ports for nodes that start on one machine. */
import { once } from 'node:events';
import { createServer } from 'node:net';

/** Below the ports that systems assign, so that none is taken while its node is down. */
const FIRST = 12_000;
const LAST = 31_999;

/** Where to look next, so that no port is returned twice. */
let next = FIRST + Math.floor(Math.random() * (LAST - FIRST));

/** `count` different TCP ports of the loopback address that were free a moment ago. */
export const freePorts = async (count: number): Promise<readonly number[]> => {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = next;
    next = port === LAST ? FIRST : port + 1;
    if (await isFree(port)) ports.push(port);
  }
  return ports;
};

const isFree = async (port: number): Promise<boolean> => {
  const server = createServer().listen(port, '127.0.0.1');
  try {
    await once(server, 'listening');
  } catch (error) {
    // EACCES: some systems reserve ranges.
    if (['EADDRINUSE', 'EACCES'].includes((error as NodeJS.ErrnoException).code!)) return false;
    throw error;
  }
  server.close();
  await once(server, 'close');
  return true;
};
