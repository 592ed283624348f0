/** The admin commands for cluster features: `coterie features`, and the check before a restore. */
import { isFeatureName } from '../../../core/ring/features.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import { badArgument } from '../../../wire/fields.ts';
import type { AdminCommand, AdminCommands } from '../../runtime/capability/admin-commands.ts';
import type { FeaturesReport } from '../../runtime/telemetry/status.ts';
import type { ClusterFeatures } from './cluster-features.ts';

/** The answer to each of these commands. */
export type FeaturesAnswer = FeaturesReport & { readonly node: NodeId };

export const featureCommands = (self: NodeId, features: ClusterFeatures): AdminCommands => {
  /** Answers once all of `names` are enabled, or with the first refusal. */
  const answerWhenEnabled = (
    names: readonly string[],
    answer: Parameters<AdminCommand>[1],
    timeoutMs: number,
  ): void => {
    const [first, ...others] = names;
    if (first === undefined) return answer({ node: self, ...features.report() });
    features.whenEnabled(first, timeoutMs, (refusal) =>
      refusal === undefined ? answerWhenEnabled(others, answer, timeoutMs) : answer(refusal),
    );
  };
  return {
    'features.status': (_, answer, timeoutMs) => answerWhenEnabled([], answer, timeoutMs),
    'features.enable': (_, answer, timeoutMs) => {
      const pending = features.report().pending.map(({ feature }) => feature);
      features.enableHeld();
      answerWhenEnabled(pending, answer, timeoutMs);
    },
    'features.require': ({ features: names }, answer, timeoutMs) => {
      if (!Array.isArray(names) || names.length > 256 || !names.every(isFeatureName)) {
        throw badArgument('the argument features', 'an array of feature names', names);
      }
      answerWhenEnabled(names, answer, timeoutMs);
    },
  };
};
