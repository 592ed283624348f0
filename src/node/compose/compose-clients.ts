/** Wires what clients talk to: the handler of their requests, metering around it, and the port. */
import { Deadline } from '../../core/base/deadline.ts';
import { KEY_BYTES_MAX } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { VERSION } from '../../core/base/version.ts';
import { CONTEXT_BYTES_MAX } from '../../core/record/context.ts';
import { watchingRequests } from '../clients/client-api/watched-requests.ts';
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
import { rateLimited } from '../runtime/telemetry/log-rate.ts';
import { clientActivity } from '../clients/client-api/client-activity.ts';
import type { ClientActivity } from '../clients/client-api/client-activity.ts';
import { SLOW_LOGS_PER_SECOND } from '../clients/client-api/slow-log.ts';

export type Clients = {
  /** Also serves clients in this process. */
  readonly handler: ClientHandler;
  /** Serves a request that is part of another, and so is not metered again. */
  readonly requestPart: ServedRequest;
  readonly clientPort: ClientPort;
  readonly activity: ClientActivity;
};

export const composeClients = (
  parts: NodeParts,
  components: Components,
  capabilities: CapabilitySet,
): Clients => {
  const { config, clock, digest, trace, admit, watch, logKeys = 'prefix' } = parts;
  const { meters, strongKeys, stalls, turns, budget, clocks, prefixDefaults } = components;
  const isStrong = (key: Key): boolean => strongKeys.shardOf(key) !== undefined;
  const { needs, handle } = anyRequest(components, capabilities);
  const watched = watch === undefined ? handle : watchingRequests(watch, handle);
  const deadlineOf = (request: HandledRequest): Deadline =>
    new Deadline(stalls, timeoutMsOf(request, config.requestTimeoutMs));
  const limited = rateLimited(SLOW_LOGS_PER_SECOND, clock);
  const activity = clientActivity({
    meters,
    clock,
    config,
    digest,
    trace,
    keys: logKeys,
    incidents: components.incidents,
    answered: (request, reply, ms) => components.overload.answered(request, reply, ms),
    named: () => {
      let isLogged = false;
      limited(() => (isLogged = true));
      return watch?.named(isLogged);
    },
    watch,
  });
  const handler: ClientHandler = {
    welcome: () => welcomeOf(parts, components),
    handle: activity.timer.around((request, reply, deadline = deadlineOf(request)) =>
      watched(request, reply, deadline),
    ),
    isStrong,
    deadlineOf,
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
    activity,
    turns,
    stages: components.stages,
    stalls,
    budget,
  });
  return { handler, requestPart: { needs, handle }, clientPort, activity };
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
    release: VERSION,
    limits: {
      keyBytesMax: KEY_BYTES_MAX,
      valueBytesMax: config.valueBytesMax,
      contextBytesMax: CONTEXT_BYTES_MAX,
      frameBytesMax: config.links.clientFrameBytesMax,
      inFlightMax: config.inFlightMax,
      heartbeatMs: config.links.heartbeatMs,
      hedgesPercentMax: config.hedgesPercentMax,
      manyMax: MANY_MAX,
      watchesMax: config.watches.perConnectionMax,
    },
    ringVersion,
    ...(strong && { strong }),
    ...siteWelcome(map, { site: ring.siteNameOf(self) ?? place?.site, isRefusing }),
    nowMs: clocks.agreedMs(),
  };
};
