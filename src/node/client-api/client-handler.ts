/** Takes the requests of clients, over a socket or in this process, to the capabilities that serve them. */
import { GROUPS } from '../../core/ring/features.ts';
import type { HandledRequest } from '../../wire/client-messages.ts';
import { failedReply } from '../../wire/reply-codec.ts';
import type { Watch } from '../../ports/watch.ts';
import type { CapabilitySet } from '../capability/capability-set.ts';
import type { NodeBasics } from '../capability/capability.ts';
import type { Answer, ServedRequest } from '../capability/client-requests.ts';
import { ALWAYS_ANSWERED, siteRefusal, stateRefusal } from '../coordinator/refusals.ts';
import type { ClusterFeatures } from '../membership/cluster-features.ts';
import { requestNeedsGroups } from '../membership/message-features.ts';
import type { RingView } from '../ring/ring-view.ts';

type Dependencies = Pick<NodeBasics, 'config' | 'state'> & {
  readonly ring: RingView;
  readonly features: Pick<ClusterFeatures, 'enabled' | 'whenEnabled'>;
  readonly watch?: Pick<Watch, 'traced'> | undefined;
};

/** The needs and the handler of any request. */
export const anyRequest = (
  { config, state, ring, features, watch }: Dependencies,
  capabilities: Pick<CapabilitySet, 'served' | 'intercept'>,
): ServedRequest => {
  /** If `feature` is not enabled, the request starts over once it is, or is refused (RULES B6). */
  const waitsFor = (
    feature: string | undefined,
    request: HandledRequest,
    answer: Answer,
  ): boolean => {
    if (feature === undefined || features.enabled.includes(feature)) return false;
    const first = 'requests' in request ? request.requests[0]! : request;
    const timeoutMs = 'timeoutMs' in first ? first.timeoutMs : config.requestTimeoutMs;
    features.whenEnabled(feature, timeoutMs, (error) =>
      error === undefined ? handle(request, answer) : answer(failedReply(error)),
    );
    return true;
  };
  const serve = (request: HandledRequest, answer: Answer): void => {
    if (capabilities.intercept(request, answer)) return;
    const served = capabilities.served(request.type);
    if (!waitsFor(served.feature?.(request), request, answer)) served.handle(request, answer);
  };
  const handle = (request: HandledRequest, answer: Answer): void => {
    // Not by a stopped node: a program that follows its status would never end.
    const isAlways = state() !== 'stopped' && ALWAYS_ANSWERED.has(request.type);
    const refusal = isAlways ? undefined : (stateRefusal(state()) ?? siteRefusal(ring));
    if (refusal !== undefined) return answer(refusal);
    if (requestNeedsGroups(request) && waitsFor(GROUPS, request, answer)) return;
    const traceparent = 'traceparent' in request ? request.traceparent : undefined;
    if (traceparent === undefined || watch === undefined) serve(request, answer);
    else watch.traced(traceparent, () => serve(request, answer));
  };
  return { needs: (request) => capabilities.served(request.type).needs(request), handle };
};
