/** Where an operation goes next (RULES T1, T7). */
import type { Attempts } from '../../../actors/operation.ts';
import type { NodeId } from '../../core/base/ids.ts';

/** One that comes from a `peer` is applied here or nowhere. */
export type Origin = 'client' | 'peer';

/** The first node that is left to apply the key's operations. */
export type Applier = {
  readonly node: NodeId;
  /** It is overdue, or is taking its keys back. */
  readonly isAwaited: boolean;
  readonly knowsStamps: boolean;
};

export type Situation = {
  readonly self: NodeId;
  readonly origin: Origin;
  readonly attempts: Attempts;
  /** This node has just started, and an owner that all others use may look down to it. */
  readonly isGreeting: boolean;
  /** Whether it is a plain SET that its client has not stamped. */
  readonly takesStamp: boolean;
  /**
   * The other open operations of the key. `blocking`: an earlier one is held, or is a stamped SET,
   * which may be sent again. `lapsing`: a node that will not answer may still begin one.
   */
  readonly others: 'none' | 'under way' | 'blocking' | 'lapsing';
  readonly applier: Applier | undefined;
};

/** `same`: the stamp of the copy that was lost. */
export type Step = 'wait' | 'refuse' | { readonly node: NodeId; readonly stamp?: 'new' | 'same' };

export const nextStep = (situation: Situation): Step => {
  const { self, origin, attempts, isGreeting, takesStamp, others, applier } = situation;
  if (others === 'lapsing') return 'wait';
  if (origin === 'peer') return attempts.passedOver.length > 0 ? 'refuse' : { node: self };
  if (others === 'blocking' || isGreeting || applier?.isAwaited === true) return 'wait';
  if (applier === undefined) return 'refuse';
  const { node, knowsStamps } = applier;
  if (attempts.lost !== undefined) return knowsStamps ? { node, stamp: 'same' } : 'refuse';
  // The SETs of a busy key would overtake each other, and each would travel twice.
  const isAlone = others === 'none' && attempts.wasOvertaken === undefined;
  return takesStamp && knowsStamps && isAlone && node !== self ? { node, stamp: 'new' } : { node };
};
