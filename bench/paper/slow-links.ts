/** Starts nodes that are reached through proxies with a delay, so that a network hop takes time. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { Socket } from 'node:net';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { Nodes } from '../cluster/nodes.ts';

const HOST = '127.0.0.1';

const forward = (from: Socket, to: Socket, delayMs: number): void => {
  from.on('data', (bytes) => setTimeout(() => to.write(bytes), delayMs));
  from.on('close', () => setTimeout(() => to.destroy(), delayMs));
  from.on('error', () => to.destroy());
};

/** The proxies run in this process, which is idle during a measurement, and end with it. */
export const startBehindProxies = async (count: number, delayMs: number): Promise<Nodes> => {
  const ports = await freePorts(2 * count);
  const urls = ports.slice(count).map((port) => `ws://${HOST}:${port}`);
  for (let i = 0; i < count; i++) {
    const proxy = createServer({ noDelay: true }, (near) => {
      const far = connect({ host: HOST, port: ports[i]!, noDelay: true });
      forward(near, far, delayMs);
      forward(far, near, delayMs);
    });
    await once(proxy.listen(ports[count + i], HOST).unref(), 'listening');
  }
  return Nodes.start({ nodes: count, listenPorts: ports.slice(0, count) }, urls);
};
