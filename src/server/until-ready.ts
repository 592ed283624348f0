/** `node.ready()`: waits until a node in this process accepts writes. */
import { systemClock } from '../adapters/system-clock.ts';
import { pause } from '../client/api/pause.ts';
import { checkReadyOptions } from '../client/calls/option-checks.ts';
import { CoterieError } from '../core/base/errors.ts';
import { verdictOf } from '../inspector/data/verdict.ts';
import type { Node } from '../node/node.ts';
import type { Status } from '../node/runtime/telemetry/status.ts';
import type { LocalStop } from './local-stop.ts';
import type { ReadyOptions } from './ready-options.ts';

const TIMEOUT_MS = 60_000;
const POLL_MS = 25;
/** A status costs far more than the other checks. */
const STATUS_POLL_MS = 250;

/** Throws CoterieError NOT_READY at the timeout, CANCELLED, GOING_AWAY or BAD_ARGUMENT. */
export const untilReady = async (
  node: Node,
  stop: LocalStop,
  options: ReadyOptions = {},
): Promise<void> => {
  if (typeof options !== 'object' || options === null)
    throw new CoterieError('BAD_ARGUMENT', 'ready takes an object, such as { timeoutMs: 5000 }');
  checkReadyOptions(options);
  const { timeoutMs = TIMEOUT_MS, signal } = options;
  const dueMs = systemClock.monotonicMs() + timeoutMs;
  for (;;) {
    if (signal?.aborted === true)
      throw new CoterieError('CANCELLED', 'the wait for the node was cancelled', {}, signal.reason);
    if (stop.isRefusing || node.state === 'draining')
      throw new CoterieError('GOING_AWAY', 'the node is stopping or has stopped');
    const hasQuorum = node.takesOperations;
    if (hasQuorum && isWritable(node.status())) return;
    const leftMs = dueMs - systemClock.monotonicMs();
    if (leftMs <= 0) {
      const [cause = `it is ${node.state}`] = verdictOf(node.status()).findings;
      const message = `the node still accepts no writes after ${timeoutMs} ms: ${cause}`;
      throw new CoterieError('NOT_READY', message);
    }
    await pause(systemClock, Math.min(leftMs, hasQuorum ? STATUS_POLL_MS : POLL_MS), signal);
  }
};

/** Strong keys need all founders, and the verdict knows whether this node's disk is full. */
const isWritable = (status: Status): boolean =>
  status.notesByCode['cluster-forming'] === undefined && verdictOf(status).acceptsWrites === true;
