/** `coterie features`: shows the cluster features, and enables those that were held back. */
import type { Command } from 'commander';
import { pendingText } from '../../core/ring/features.ts';
import type { FeaturesAnswer } from '../../node/cluster/membership/feature-commands.ts';
import { withConnection } from '../shared/connection.ts';
import { ask, showing, shows } from './operator.ts';
import type { OperatorFlags } from './operator.ts';

export const addFeaturesCommand = (program: Command): void => {
  const features = shows(program.command('features'), 'features')
    .description('show which cluster features are enabled, and which nodes block the rest')
    .action((flags: OperatorFlags) => show(flags, 'features.status'));
  withConnection(features.command('enable'), 'features enable')
    .description(
      'enable the features that --hold-features holds back; nodes can then no longer be downgraded to a release without them',
    )
    .action((_: OperatorFlags, command: Command) =>
      show(command.optsWithGlobals(), 'features.enable'),
    );
};

const show = (flags: OperatorFlags, command: string): Promise<void> =>
  showing(flags, (client) => ask<FeaturesAnswer>(client, command), textOf);

const textOf = ({ enabled, pending }: FeaturesAnswer): string => {
  const first =
    enabled.length === 0 ? 'no cluster feature is enabled yet' : `enabled: ${enabled.join(', ')}`;
  const others = pending.map(({ feature, behind }) => pendingText([feature], behind));
  return `${[first, ...others].join('\n')}\n`;
};
