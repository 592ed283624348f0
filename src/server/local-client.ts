/** Clients in the process of a node, which need no socket. */
import { systemClock } from '../adapters/system-clock.ts';
import { systemRandom } from '../adapters/system-random.ts';
import type { Client } from '../client/api/client.ts';
import { LoopPacer } from '../client/api/loop-pacer.ts';
import { Stamps } from '../client/api/stamps.ts';
import { keyOf } from '../client/calls/inputs.ts';
import { localOptionsOf } from '../client/calls/option-checks.ts';
// oxlint-disable-next-line import/no-unassigned-import -- a program may never import the client
import '../client/console-output.ts';
import { clientOver } from '../client/direct-transport.ts';
import { whyNotStrong } from '../client/transport/required-strong.ts';
import type { Key } from '../core/base/ids.ts';
import { localHandler } from '../node/clients/client-api/local-handler.ts';
import { LocalTraffic, localIdentity } from '../node/clients/client-api/local-traffic.ts';
import type { Node } from '../node/node.ts';
import { failed, stateRefusal } from '../node/requests/coordinator/refusals.ts';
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
  const shared = { timer: node.activity.timer, stop, rows, spend };
  return (given) => {
    const { name = 'coterie.js', strong = [], ...options } = localOptionsOf(given);
    const handler = requiringStrong(node, strong.map(keyOf));
    return clientOver(localHandler({ handler, ...shared }, localIdentity(name)), parts, options);
  };
};

/** Returns the handler of `node`, which refuses every request until `prefixes` are strong. */
const requiringStrong = (node: Node, prefixes: readonly Key[]): Node['handler'] => {
  const { handler } = node;
  let areStrong = prefixes.length === 0;
  const handle: typeof handler.handle = (request, reply, deadline) => {
    const why = areStrong ? undefined : whyNotStrong(prefixes, handler.welcome());
    areStrong = why === undefined;
    if (why === undefined) handler.handle(request, reply, deadline);
    // A node that is still joining may not know the prefixes of its cluster.
    else reply(stateRefusal(node.state) ?? failed('BAD_ARGUMENT', why));
  };
  return { ...handler, handle };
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
