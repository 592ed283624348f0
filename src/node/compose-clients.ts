/** Wires what clients talk to: the handler of their requests, metering around it, and the port. */
import type { Key } from '../core/base/ids.ts';
import { causeOf } from '../ports/watch.ts';
import type { AdminRequest, ClientHandler, HandledReply } from '../wire/client-messages.ts';
import type { NodeParts } from './node-parts.ts';
import { metered } from './telemetry/meters.ts';
import { runAdminCommand } from './capability/admin-commands.ts';
import type { Components } from './components.ts';
import { clientHandler } from './client-api/client-handler.ts';
import { ClientPort } from './client-api/client-port.ts';
import { ringReply } from './client-api/ring-answer.ts';
import { siteWelcome } from './client-api/site-welcome.ts';
import { siteRefusal } from './coordinator/refusals.ts';

export type Clients = {
  /** Also serves clients in this process. */
  readonly handler: ClientHandler;
  readonly port: ClientPort;
};

export const composeClients = (parts: NodeParts, components: Components): Clients => {
  const { self, config, clock, digest, trace, admit, watch } = parts;
  const { prefixDefaults = [], logKeys = 'escaped' } = parts;
  const { map, clocks, router, scans, replica, nursery, meters } = components;
  const { state, status, commands } = components;
  const admin = (request: AdminRequest, reply: (reply: HandledReply) => void): void =>
    runAdminCommand(commands(), request, reply);
  const inner = clientHandler({
    ...{ self, config, clocks, router, scans, replica, state, status, admin },
    features: components.features,
    ranges: components.ranges,
    openWatch: (request, reply) => components.watches.open(request, reply),
    operate: (request, reply) => components.operations.operate(request, reply),
    strongKeys: components.strongKeys,
    strong: components.strong.clients,
    cluster: () => map.cluster,
    siteRefusal: () => siteRefusal(map.ring),
    siteWelcome: (isRefusing) =>
      siteWelcome(map, { site: map.ring.siteNameOf(self) ?? parts.place?.site, isRefusing }),
    ring: () => ringReply(map, { ...config, prefixDefaults }),
    traced: watch?.traced.bind(watch),
  });
  const handler = metered(inner, {
    ...{ meters, clock, digest, trace, keys: logKeys },
    slowRequestMs: () => config.slowRequestMs,
    named: () => {
      const { answering } = nursery;
      if (answering === undefined) return undefined;
      watch?.named(answering);
      return causeOf(self, answering);
    },
  });
  const turnedAway = meters.turnedAway.bind(meters);
  const { stalls } = components;
  const port = new ClientPort({
    clock,
    config,
    handler: { ...handler, stalls },
    trace,
    admit,
    turnedAway,
  });
  const isStrong = (key: Key): boolean => components.strongKeys.shardOf(key) !== undefined;
  return { handler: { ...handler, isStrong, stalls }, port };
};
