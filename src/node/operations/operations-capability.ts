/** Applies operations on typed keys, for this node's clients and for other nodes (RULES T). */
import type { Capability } from '../capability/capability.ts';
import { total } from '../telemetry/metric-kinds.ts';
import type { Operations } from './operations.ts';

export const operating = ({ operations }: { readonly operations: Operations }): Capability => ({
  messages: {
    operate: (from, message, reply) => operations.forwarded(from, message, reply),
    operated: (from, { request, reply }) => operations.answered(from, request, reply),
  },
  metrics: () => [
    total(
      'coterie_operations_applied_total',
      'Operations on typed keys that this node has applied as their first owner in reach.',
      operations.counts.operations,
    ),
    total(
      'coterie_operation_rounds_total',
      'Rounds in which those operations shared one read and at most one write.',
      operations.counts.rounds,
    ),
  ],
});
