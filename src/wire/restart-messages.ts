/** A stopping node leaves a restart token with one peer, and its next start claims it (RULES A4). */
import type { StartId } from '../core/base/ids.ts';
import { finite } from './binary.ts';
import type { Shapes } from './binary.ts';
import { start } from './event-form.ts';

/** A token is the id of the start that left it. `untilMs` is on the receiver's clock (A17). */
export type RestartMessage =
  | { readonly type: 'restart.keep'; readonly token: StartId; readonly untilMs: number }
  | { readonly type: 'restart.claim'; readonly token: StartId; readonly claimant: StartId }
  | { readonly type: 'restart.grant'; readonly token: StartId; readonly claimant: StartId };

export const RESTART_SHAPES: Shapes<RestartMessage> = {
  'restart.keep': { token: start, untilMs: finite },
  'restart.claim': { token: start, claimant: start },
  'restart.grant': { token: start, claimant: start },
};
