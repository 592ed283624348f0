/** Checks that the memory for clients is free once they have gone (RULES A20). */
import type { MemoryBudget } from '../../node/requests/memory/memory-budget.ts';
import { demand } from '../runtime/invariants.ts';

export const checkMemoryIsFree = (owner: string, { total }: MemoryBudget): void =>
  demand(
    Object.values(total).every((amount) => amount === 0),
    'memory is returned',
    '',
    () => `${owner} still counts ${JSON.stringify(total)}`,
  );
