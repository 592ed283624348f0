/** The fault that a scene of the tour has in force, so that it is healed however the scene ends. */
import type { Fault } from '../data/records.ts';
import { breakIt } from './hands.ts';

type Remedy = () => Promise<void>;

let pending: Remedy | undefined;

/** Causes `fault` at `node`. The remedy is kept even if that fails: only the answer may be lost. */
export const inject = async (node: string, fault: Fault, remedy: Remedy): Promise<void> => {
  await healOrGiveUp();
  pending = remedy;
  await breakIt(node, fault);
};

/** Heals the fault in force, if any. If that fails, it can be tried again. */
export const heal = async (): Promise<void> => {
  const remedy = pending;
  await remedy?.();
  if (pending === remedy) pending = undefined;
};

/** The last try, which sends its request within this call. The view of faults shows a failure. */
export const healOrGiveUp = async (): Promise<void> => {
  const remedy = pending;
  pending = undefined;
  await remedy?.().catch(() => undefined);
};
