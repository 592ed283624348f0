/** Issues the event that ends a membership for good: `left` or `gone` (RULES C8). */
import type { Farewell, MembershipEvent } from '../../../core/ring/members.ts';
import type { Trace } from '../../../ports/trace.ts';
import type { ClusterMap } from './cluster-map.ts';

type Dependencies = {
  readonly map: Pick<ClusterMap, 'eventOf'>;
  readonly trace: Trace;
  readonly issue: (event: MembershipEvent) => void;
};

/** Does nothing if the history already says so. */
export const issueFarewell = ({ map, trace, issue }: Dependencies, farewell: Farewell): void => {
  const event = map.eventOf(farewell);
  if (typeof event === 'string') return;
  trace.log(
    'info',
    `node.${farewell.type}`,
    farewell.type === 'gone' ? { peer: farewell.node } : {},
  );
  issue(event);
};
