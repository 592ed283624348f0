/** Hands out records for `coterie backup`, and merges those of `coterie restore`. */
import type { Capability } from '../capability/capability.ts';
import { backupCommands } from './backup-commands.ts';
import type { BackupParts } from './backup-commands.ts';

export const backup = (dependencies: BackupParts): Capability => ({
  commands: backupCommands(dependencies),
});
