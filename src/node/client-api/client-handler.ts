/** Takes the requests of clients, over a socket or in this process, to the capabilities that serve them. */
import type { HandledRequest } from '../../wire/client-messages.ts';
import { payloadBytesOf } from '../../wire/message-records.ts';
import { failedReply } from '../../wire/reply-codec.ts';
import type { Watch } from '../../ports/watch.ts';
import type { CapabilitySet } from '../capability/capability-set.ts';
import type { NodeBasics } from '../capability/capability.ts';
import type { Answer, ServedRequest } from '../capability/client-requests.ts';
import {
  ALWAYS_ANSWERED,
  TOO_LATE,
  crashed,
  siteRefusal,
  stateRefusal,
} from '../coordinator/refusals.ts';
import type { ClusterFeatures } from '../membership/cluster-features.ts';
import { featureAwaitedByKeys } from '../membership/message-features.ts';
import type { Deadlines } from '../peers/deadlines.ts';
import type { RingView } from '../ring/ring-view.ts';
import type { PrefetchGate } from '../storage/prefetch-gate.ts';

type Dependencies = Pick<NodeBasics, 'config' | 'state'> & {
  readonly deadlines: Pick<Deadlines, 'nowMs'>;
  readonly gate: Pick<PrefetchGate, 'holds' | 'hold'>;
  readonly ring: RingView;
  readonly features: Pick<ClusterFeatures, 'enabled' | 'areAllEnabled' | 'whenEnabled'>;
  readonly watch?: Pick<Watch, 'traced'> | undefined;
};

/** `request` with what is left of its time, so that no write begins after its timeout (RULES A17). */
const shortened = (request: HandledRequest, waitedMs: number): HandledRequest => {
  if ('timeoutMs' in request)
    return { ...request, timeoutMs: Math.max(1, request.timeoutMs - waitedMs) };
  if (!('requests' in request)) return request;
  const requests = request.requests.map((each) => shortened(each, waitedMs));
  return { ...request, requests } as HandledRequest;
};

/** The time that `request` has, or `otherwiseMs` if it names none. */
export const timeoutMsOf = (request: HandledRequest, otherwiseMs: number): number => {
  const first = 'requests' in request ? request.requests[0]! : request;
  return 'timeoutMs' in first ? first.timeoutMs : otherwiseMs;
};

/** `request` as it may begin after a wait; undefined if its time is up. */
export const afterWait = (request: HandledRequest, ms: number): HandledRequest | undefined =>
  ms < timeoutMsOf(request, Infinity) ? shortened(request, Math.ceil(ms)) : undefined;

/** The needs and the handler of any request. */
export const anyRequest = (
  { config, state, deadlines, gate, ring, features, watch }: Dependencies,
  capabilities: Pick<CapabilitySet, 'served' | 'intercept'>,
): ServedRequest => {
  /** If `feature` is not enabled, the request starts over once it is, or is refused (RULES B6). */
  const waitsFor = (
    feature: string | undefined,
    request: HandledRequest,
    answer: Answer,
  ): boolean => {
    if (feature === undefined || features.enabled.includes(feature)) return false;
    const timeoutMs = timeoutMsOf(request, config.requestTimeoutMs);
    const sinceMs = deadlines.nowMs();
    features.whenEnabled(feature, timeoutMs, (error) => {
      const waitedMs = Math.ceil(deadlines.nowMs() - sinceMs);
      if (error !== undefined) answer(failedReply(error));
      else if (waitedMs >= timeoutMs) answer(TOO_LATE);
      else handle(shortened(request, waitedMs), answer);
    });
    return true;
  };
  const serve = (request: HandledRequest, answer: Answer): void => {
    const served = capabilities.served(request.type);
    if (!features.areAllEnabled && waitsFor(served.feature?.(request), request, answer)) return;
    if (!capabilities.intercept(request, answer)) served.handle(request, answer);
  };
  const handle = (request: HandledRequest, answer: Answer): void => {
    // Not by a stopped node: a program that follows its status would never end.
    const isAlways = state() !== 'stopped' && ALWAYS_ANSWERED.has(request.type);
    const refusal = isAlways ? undefined : (stateRefusal(state()) ?? siteRefusal(ring));
    if (refusal !== undefined) return answer(refusal);
    if (waitsFor(featureAwaitedByKeys(request, features.enabled), request, answer)) return;
    const traceparent = 'traceparent' in request ? request.traceparent : undefined;
    if (traceparent === undefined || watch === undefined) serve(request, answer);
    else watch.traced(traceparent, () => serve(request, answer));
  };
  /** A request that has waited for the disk begins only with the time that is left (A17, A22). */
  const afterPrefetch = (request: HandledRequest, answer: Answer): void => {
    const key = 'key' in request ? request.key : undefined;
    if (key === undefined || !gate.holds(key)) return handle(request, answer);
    const sinceMs = deadlines.nowMs();
    const run = (): void => {
      const inTime = afterWait(request, deadlines.nowMs() - sinceMs);
      if (inTime === undefined) return answer(TOO_LATE);
      try {
        handle(inTime, answer);
      } catch (error) {
        answer(crashed('unknown'));
        throw error;
      }
    };
    gate.hold(key, { bytes: payloadBytesOf(request), run });
  };
  return {
    needs: (request) => capabilities.served(request.type).needs(request),
    handle: afterPrefetch,
  };
};
