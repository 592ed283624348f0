/** Hands out records for `coterie backup`, and merges those of `coterie restore`. */
import type { Capability } from '../capability/capability.ts';
import { backupCommands } from './backup-commands.ts';
import type { BackupParts } from './backup-commands.ts';
import { restoreCommands } from './restore-commands.ts';
import type { RestoreParts } from './restore-commands.ts';

export const backup = (dependencies: BackupParts & RestoreParts): Capability => ({
  commands: { ...backupCommands(dependencies), ...restoreCommands(dependencies) },
});
