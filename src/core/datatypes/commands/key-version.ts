/** `keyversion`, the internal command behind WATCH (RULES T13). */
import { byteString, bytesOfString } from '../../base/ids.ts';
import { expired } from '../../record/record.ts';
import type { Draft } from '../draft.ts';
import type { Command, Environment } from '../operation.ts';
import { OK } from '../results.ts';
import type { ErrorResult } from '../results.ts';
import type { CommandSpec } from './spec.ts';

export const KEY_VERSION = 'keyversion';

/** The result of a guard that has failed. */
export const CHANGED: ErrorResult = { type: 'error', text: 'CHANGED the key has another version' };

/** Whether the command ends its operation unless the key has the version that it names. */
export const isGuard = ({ name, args }: Command): boolean =>
  name === KEY_VERSION && args.length > 0;

/** Returns undefined if this round has changed the key, since that write has no dot yet. */
const versionOf = (draft: Draft, { record, strongVersion }: Environment): string | undefined => {
  if (draft.isChanged) return undefined;
  const liveness = draft.type === 'none' ? 'absent' : 'live';
  if (strongVersion !== undefined) return `${liveness} ${strongVersion}`;
  const dots = record?.siblings.map(
    (sibling) => `${sibling.dot.actor}.${sibling.dot.n}${expired(sibling, draft.nowMs) ? 'x' : ''}`,
  );
  return dots && `${liveness} ${dots.join(' ')}`;
};

export const KEY_VERSION_SPEC: CommandSpec = {
  argsMin: 0,
  argsMax: 1,
  isWrite: false,
  isLookup: true,
  needsOwner: (args) => args.length > 0,
  run: (draft, [expected], environment) => {
    const version = versionOf(draft, environment);
    if (expected !== undefined) return version === byteString(expected) ? OK : CHANGED;
    return version === undefined ? null : bytesOfString(version);
  },
};
