/** Wires what clients talk to: the handler of their requests, metering around it, and the port. */
import { Deadline } from '../../core/base/deadline.ts';
import { KEY_BYTES_MAX } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { CONTEXT_BYTES_MAX } from '../../core/record/context.ts';
import { causeOf } from '../../ports/watch.ts';
import { MANY_MAX } from '../../wire/client-messages.ts';
import type { ClientHandler, HandledRequest } from '../../wire/client-messages.ts';
import type { CapabilitySet } from '../runtime/capability/capability-set.ts';
import type { ServedRequest } from '../runtime/capability/client-requests.ts';
import { answerCharges } from '../clients/client-api/answer-charges.ts';
import { anyRequest, timeoutMsOf } from '../clients/client-api/client-handler.ts';
import { ClientPort } from '../clients/client-api/client-port.ts';
import { ringReply } from '../clients/client-api/ring-answer.ts';
import { SignedClients } from '../clients/client-api/signed-clients.ts';
import type { Components } from './components.ts';
import { siteRefusal, stateRefusal } from '../requests/coordinator/refusals.ts';
import type { NodeParts } from './node-parts.ts';
import { siteWelcome } from '../features/sites/site-welcome.ts';
import { metered } from '../runtime/telemetry/meters.ts';

export type Clients = {
  /** Also serves clients in this process. */
  readonly handler: ClientHandler;
  /** Serves a request that is part of another, and so is not metered again. */
  readonly requestPart: ServedRequest;
  readonly clientPort: ClientPort;
};

export const composeClients = (
  parts: NodeParts,
  components: Components,
  capabilities: CapabilitySet,
): Clients => {
  const { self, config, clock, digest, trace, admit, watch, logKeys = 'escaped' } = parts;
  const { nursery, meters, strongKeys, stalls, turns, budget, clocks, prefixDefaults } = components;
  const isStrong = (key: Key): boolean => strongKeys.shardOf(key) !== undefined;
  const { needs, handle } = anyRequest({ ...components, watch }, capabilities);
  const deadlineOf = (request: HandledRequest): Deadline =>
    new Deadline(stalls, timeoutMsOf(request, config.requestTimeoutMs));
  const inner: ClientHandler = {
    welcome: () => welcomeOf(parts, components),
    handle: (request, reply, deadline = deadlineOf(request)) => handle(request, reply, deadline),
  };
  const handler: ClientHandler = {
    ...metered(inner, {
      ...{ meters, clock, digest, trace, keys: logKeys },
      answered: (request, reply, ms) => components.overload.answered(request, reply, ms),
      slowRequestMs: () => config.slowRequestMs,
      named: () => {
        const { answering } = nursery;
        if (answering === undefined) return undefined;
        watch?.named(answering);
        return causeOf(self, answering);
      },
    }),
    isStrong,
  };
  const turnedAway = meters.turnedAway.bind(meters);
  const signed = new SignedClients({
    clock,
    clocks,
    digest,
    trace,
    config,
    prefixDefaults,
    isStrong,
    chargeAnswer: answerCharges({ ...components, isStrong }),
    tokens: parts.signedTokens,
  });
  const clientPort = new ClientPort({
    clock,
    config,
    handler,
    trace,
    admit,
    signed,
    needs,
    turnedAway,
    turns,
    stages: components.stages,
    stalls,
    budget,
  });
  return { handler, requestPart: { needs, handle }, clientPort };
};

const welcomeOf = (
  { self, config, place }: NodeParts,
  { map, ring, clocks, state, prefixDefaults }: Components,
): ReturnType<ClientHandler['welcome']> => {
  const { ringVersion, strong } = ringReply(map, { ...config, prefixDefaults });
  const isRefusing = (stateRefusal(state()) ?? siteRefusal(ring)) !== undefined;
  return {
    node: self,
    cluster: map.cluster,
    limits: {
      keyBytesMax: KEY_BYTES_MAX,
      valueBytesMax: config.valueBytesMax,
      contextBytesMax: CONTEXT_BYTES_MAX,
      frameBytesMax: config.links.clientFrameBytesMax,
      inFlightMax: config.inFlightMax,
      heartbeatMs: config.links.heartbeatMs,
      manyMax: MANY_MAX,
      watchesMax: config.watches.perConnectionMax,
    },
    ringVersion,
    ...(strong && { strong }),
    ...siteWelcome(map, { site: ring.siteNameOf(self) ?? place?.site, isRefusing }),
    nowMs: clocks.agreedMs(),
  };
};
