/** What an operator may ask a node by name: each room adds its own table. */
import type { MembershipEvent } from '../core/ring/members.ts';
import { actorLog } from './telemetry/actor-log.ts';
import type { AdminCommands } from './capability/admin-commands.ts';
import { backupCommands } from './backup/backup-commands.ts';
import { LiveSettings } from './config/live-settings.ts';
import { featureCommands } from './membership/feature-commands.ts';
import { membershipCommands } from './membership/membership-commands.ts';
import type { NodeParts } from './node-parts.ts';
import { operatorCommands } from './admin/operator-commands.ts';
import type { Organs } from './organs.ts';
import type { NodeState } from './telemetry/status.ts';
import { repairCommands } from './anti-entropy/repair-commands.ts';
import type { Supervisor } from './supervision.ts';

export type CommandHooks = {
  readonly supervisor: Supervisor;
  readonly state: () => NodeState;
  /** An operator's change of membership: persisted here, and spread. */
  readonly issue: (event: MembershipEvent, inForce: () => void) => void;
};

export const nodeCommands = (
  parts: NodeParts,
  organs: Organs,
  { supervisor, state, issue }: CommandHooks,
): AdminCommands => {
  const { self, clock, config, digest, trace, logLevels, watch } = parts;
  const logMoves =
    logLevels === undefined ? () => undefined : actorLog(supervisor, trace, logLevels);
  logMoves();
  return {
    ...repairCommands({ self, ...organs }),
    ...membershipCommands({ self, digest, config, ...organs, issue }),
    ...featureCommands(self, organs.features),
    ...operatorCommands({
      ...organs,
      self,
      settings: new LiveSettings(config, logLevels, logMoves),
      requestsOn: watch === undefined ? undefined : (key) => watch.requestsOn(key),
    }),
    ...backupCommands({ ...organs, self, config, clock, state }),
    relay: organs.relay.command,
    ...parts.commands,
  };
};
