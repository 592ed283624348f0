/**
 * The questions an orchestrator asks: alive (else restart me), started (else wait), ready (else send
 * clients elsewhere). A node that drains is alive and not ready.
 */
import type { AdminRoute, PageReply } from '../../../ports/admin.ts';
import type { NodeState, Status } from '../../runtime/telemetry/status.ts';

export type HealthParts = {
  readonly state: () => NodeState;
  readonly status: () => Status;
  readonly missingForQuorum: () => number;
  /** Why this node's site takes no requests, if so. */
  readonly siteRefusal: () => string | undefined;
};

/** `/livez`, `/startupz` and `/readyz`, open to everyone: they say one word, and why not. */
export const healthRoutes = (parts: HealthParts): ReadonlyMap<string, AdminRoute> => {
  const open = (serve: () => PageReply): AdminRoute => ({ access: 'open', serve });
  // Whoever answers lives; an event loop that hangs does not answer.
  const alive = open(() => (parts.state() === 'stopped' ? no('stopped') : yes));
  return new Map([
    ['/livez', alive],
    // The admin port opens once the data is loaded. A node that then waits for an operator to let
    // it in has started: a failed startup probe would have it killed.
    ['/startupz', alive],
    ['/readyz', open(() => readiness(parts))],
  ]);
};

/**
 * A node that has met a quorum stays ready when it loses its peers. Otherwise an outage of the
 * others would also take away the last node, which still serves requests with smaller quorums.
 */
const readiness = ({ state, status, missingForQuorum, siteRefusal }: HealthParts): PageReply => {
  if (state() !== 'serving') return no(state());
  const refusal = siteRefusal();
  if (refusal !== undefined) return no(refusal);
  const { shutOut, incidents, notes } = status();
  if (shutOut || incidents.readsFailed > 0) return no(notes.join('\n'));
  const missing = missingForQuorum();
  return missing === 0
    ? yes
    : no(`no write quorum yet: this node must reach ${missing} more of its peers`);
};

const text = (status: number, body: string): PageReply => ({
  status,
  type: 'text/plain; charset=utf-8',
  body: `${body}\n`,
});
const yes = text(200, 'ok');
const no = (why: string): PageReply => text(503, why);
