/** Clients in the process of a node, which need no socket. */
import { systemClock } from '../adapters/system-clock.ts';
import { systemRandom } from '../adapters/system-random.ts';
import type { Client } from '../client/api/client.ts';
import { LoopPacer } from '../client/api/loop-pacer.ts';
import { Stamps } from '../client/api/stamps.ts';
import { localOptionsOf } from '../client/calls/option-checks.ts';
// oxlint-disable-next-line import/no-unassigned-import -- a program may never import the client
import '../client/console-output.ts';
import { clientOver } from '../client/direct-transport.ts';
import { localHandler } from '../node/clients/client-api/local-handler.ts';
import { LocalTraffic, localIdentity } from '../node/clients/client-api/local-traffic.ts';
import type { Node } from '../node/node.ts';
import type { Clock } from '../ports/clock.ts';
import type { LocalStop } from './local-stop.ts';

/** Returns a function that makes such clients. Call it before the node starts. */
export const localClientsOf = (node: Node, stop: LocalStop): ((options?: unknown) => Client) => {
  const pacer = new LoopPacer(systemClock);
  const parts = { clock: clockOfClients(node), random: systemRandom, pacer, gate: stop.gate };
  const rows = new LocalTraffic(systemClock, node.activity.connections);
  node.extend({ on: { housekeeping: () => rows.forgetIdle() } });
  const meter = node.turns.meter();
  const spend = (steps: number): void => {
    if (!meter(steps)) pacer.exhaust();
  };
  const shared = { handler: node.handler, timer: node.activity.timer, stop, rows, spend };
  return (given) => {
    const { name = 'coterie.js', ...options } = localOptionsOf(given);
    return clientOver(localHandler(shared, localIdentity(name)), parts, options);
  };
};

/** As clients with a connection do, those in this process date their writes by the nodes' time. */
const clockOfClients = (node: Node): Clock => {
  const stamps = new Stamps(systemClock);
  const wallMs = (): number => {
    stamps.heard(node.agreedMs());
    return stamps.nowMs();
  };
  return { ...systemClock, wallMs };
};
