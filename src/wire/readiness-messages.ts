/** What a node tells its peers when it returns or stops (RULES D3). */
import { object, oneOf, uint } from './binary.ts';
import type { Form, Shapes } from './binary.ts';

const PHASES = ['ready', 'returning', 'resuming', 'stopping'] as const;

export type Phase = (typeof PHASES)[number];

/** `serial` counts the changes of phase within one start of the node. */
export type Announced = { readonly phase: Phase; readonly serial: number };

export type ReadinessMessage =
  | (Announced & { readonly type: 'phase' })
  /** The sender has done what that phase of the receiver asks of it. */
  | { readonly type: 'phase.confirmed'; readonly serial: number };

const fields = { phase: oneOf(...PHASES), serial: uint };

export const announced: Form<Announced> = object<Announced>(fields);

export const readinessShapes: Shapes<ReadinessMessage> = {
  phase: fields,
  'phase.confirmed': { serial: uint },
};
