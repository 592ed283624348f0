/** Clients in the process of a node, which need no socket. */
import { systemClock } from '../adapters/system-clock.ts';
import { systemRandom } from '../adapters/system-random.ts';
import type { Client } from '../client/api/client.ts';
import { Stamps } from '../client/api/stamps.ts';
import { clientOver } from '../client/direct-transport.ts';
import type { Node } from '../node/node.ts';
import type { Clock } from '../ports/clock.ts';

/** Returns a function that makes such clients. */
export const localClientsOf = (node: Node): (() => Client) => {
  const clock = clockOfClients(node);
  const handler = handlerOf(node);
  return () => clientOver(handler, { clock, random: systemRandom });
};

/** A client in this process has no other node to ask, so once this one stops it need not retry. */
const handlerOf = (node: Node): Node['handler'] => ({
  ...node.handler,
  handle: (request, reply, deadline) => {
    const hear: typeof reply = (answer) => {
      const isLast = node.state === 'draining' || node.state === 'stopped';
      if (answer.type !== 'failed' || !isLast) return reply(answer);
      reply({ ...answer, details: { ...answer.details, retryable: false } });
    };
    node.handler.handle(request, hear, deadline);
  },
});

/** As clients with a connection do, those in this process date their writes by the nodes' time. */
const clockOfClients = (node: Node): Clock => {
  const stamps = new Stamps(systemClock);
  const wallMs = (): number => {
    stamps.heard(node.agreedMs());
    return stamps.nowMs();
  };
  return { ...systemClock, wallMs };
};
