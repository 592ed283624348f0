/**
 * Housekeeping runs the periodic duties that need no actor of their own, once each gossip round:
 * it closes idle links, advances a decommission, enables features, and checks large Merkle leaves.
 *
 *   waiting ──interval: run the duties──▶ waiting
 */
import { setup } from 'xstate';

export type HousekeepingInput = {
  readonly ports: { run(): void };
  readonly intervalMs: number;
};

export const housekeepingMachine = setup({
  types: {
    context: {} as HousekeepingInput,
    input: {} as HousekeepingInput,
  },
  delays: { interval: ({ context }) => context.intervalMs },
  actions: { runDuties: ({ context }) => context.ports.run() },
}).createMachine({
  id: 'housekeeping',
  context: ({ input }) => input,
  initial: 'waiting',
  states: {
    waiting: { after: { interval: { target: 'waiting', reenter: true, actions: 'runDuties' } } },
  },
});
