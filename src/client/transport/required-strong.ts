/** Checks the option `strong`: the prefixes that must be strong on each node that a client asks. */
import { showKey } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import type { WelcomeReply } from '../../wire/client-messages.ts';

/** Returns an error message unless the node has declared each of `required`, or a prefix of it. */
export const whyNotStrong = (
  required: readonly Key[],
  { node, strong = [] }: Pick<WelcomeReply, 'node' | 'strong'>,
): string | undefined => {
  const missing = required.find((each) => !strong.some((prefix) => each.startsWith(prefix)));
  if (missing === undefined) return undefined;
  const declared = strong.map(showKey).join(', ') || 'none';
  return `the prefix ${showKey(missing)} is not strong on node ${node} (its strong prefixes: ${declared}). Correct the option strong, or see \`coterie strong add\``;
};
