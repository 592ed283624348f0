/** Every command of `coterie` and its file. Only the file of the command that runs is loaded. */
import { Command } from 'commander';
import { VERSION } from '../core/base/version.ts';
import { folder, path } from './shared/flag-values.ts';
import { printable, withoutPasswords } from './shared/terminal.ts';

type Home = {
  readonly names: readonly string[];
  /** Loads the file and returns the function that adds its commands. */
  readonly load: () => Promise<(program: Command) => void>;
};

/** By heading of the help. Loading all takes three times as long as a client's command needs. */
const HOMES: Readonly<Record<string, readonly Home[]>> = {
  'Development and data access:': [
    { names: ['cluster'], load: async () => (await import('./run/cluster.ts')).addClusterCommand },
    {
      names: ['get', 'put'],
      load: async () => (await import('./data/data.ts')).addDataCommands,
    },
    {
      names: ['delete', 'del'],
      load: async () => (await import('./data/delete.ts')).addDeleteCommand,
    },
    { names: ['scan'], load: async () => (await import('./data/scan.ts')).addScanCommand },
    {
      names: ['increment', 'set', 'map'],
      load: async () => (await import('./data/typed-keys.ts')).addTypedKeyCommands,
    },
    {
      names: ['sorted-set', 'list'],
      load: async () => (await import('./data/ordered-keys.ts')).addOrderedKeyCommands,
    },
    {
      names: ['ttl', 'expire'],
      load: async () => (await import('./data/expire.ts')).addExpiryCommands,
    },
    { names: ['range'], load: async () => (await import('./data/range.ts')).addRangeCommand },
    { names: ['watch'], load: async () => (await import('./data/watch.ts')).addWatchCommand },
    { names: ['lease'], load: async () => (await import('./data/lease.ts')).addLeaseCommand },
    { names: ['shell'], load: async () => (await import('./data/shell.ts')).addShellCommand },
  ],
  'Cluster administration:': [
    { names: ['start'], load: async () => (await import('./run/start.ts')).addStartCommand },
    { names: ['config'], load: async () => (await import('./admin/config.ts')).addConfigCommand },
    {
      names: ['token', 'secret'],
      load: async () => (await import('./admin/token.ts')).addTokenCommand,
    },
    { names: ['issuer'], load: async () => (await import('./admin/issuer.ts')).addIssuerCommand },
    {
      names: ['plan', 'node', 'site'],
      load: async () => (await import('./admin/membership.ts')).addMembershipCommands,
    },
    {
      names: ['transfers'],
      load: async () => (await import('./admin/transfers.ts')).addTransfersCommand,
    },
    {
      names: ['features'],
      load: async () => (await import('./admin/features.ts')).addFeaturesCommand,
    },
    { names: ['strong'], load: async () => (await import('./admin/strong.ts')).addStrongCommand },
  ],
  'Monitoring and troubleshooting:': [
    { names: ['status'], load: async () => (await import('./admin/status.ts')).addStatusCommand },
    { names: ['ring'], load: async () => (await import('./admin/ring.ts')).addRingCommand },
    {
      names: ['hints', 'top-keys', 'explain'],
      load: async () => (await import('./admin/explain.ts')).addExplainCommands,
    },
    {
      names: ['clients', 'slow'],
      load: async () => (await import('./admin/activity.ts')).addActivityCommands,
    },
    { names: ['usage'], load: async () => (await import('./backup/usage.ts')).addUsageCommand },
    { names: ['story'], load: async () => (await import('./admin/story.ts')).addStoryCommand },
  ],
  'Backup and repair:': [
    { names: ['backup'], load: async () => (await import('./backup/backup.ts')).addBackupCommand },
    {
      names: ['restore'],
      load: async () => (await import('./backup/restore.ts')).addRestoreCommand,
    },
    { names: ['export'], load: async () => (await import('./backup/export.ts')).addExportCommand },
    { names: ['import'], load: async () => (await import('./import/import.ts')).addImportCommand },
    {
      names: ['verify', 'compact'],
      load: async () => (await import('./backup/verify.ts')).addVerifyCommands,
    },
    { names: ['repair'], load: async () => (await import('./admin/repair.ts')).addRepairCommand },
  ],
  'Testing:': [
    { names: ['fault'], load: async () => (await import('./admin/fault.ts')).addFaultCommand },
    {
      names: ['simulate'],
      load: async () => (await import('./run/simulate.ts')).addSimulateCommand,
    },
    { names: ['inspect'], load: async () => (await import('./run/inspect.ts')).addInspectCommand },
  ],
};

/** What Redis and other tools call a command. By its spelling, commander would suggest a wrong one. */
const OTHER_NAMES: ReadonlyMap<string, string> = new Map([
  ['keys', 'scan'],
  ['incr', 'increment'],
  ['hgetall', 'map list'],
  ['rm', 'delete'],
  ['ping', 'status'],
  ['version', '--version'],
]);

/** The program with the commands in the file of `name`; with all if there is no such command. */
export const programFor = async (name?: string): Promise<Command> => {
  const home = Object.values(HOMES)
    .flat()
    .find(({ names }) => name !== undefined && names.includes(name));
  const program = new Command('coterie').description(
    'An always-writable, replicated key-value store (Dynamo, in Node.js).',
  );
  if (home !== undefined) (await home.load())(program);
  else {
    for (const [heading, homes] of Object.entries(HOMES)) {
      program.commandsGroup(heading);
      for (const { load } of homes) (await load())(program);
    }
    program.commandsGroup('General:').helpCommand(true);
    // It needs to see all the others.
    const { addCompletionCommand } = await import('./completion.ts');
    addCompletionCommand(program);
    // Only here: after a command, commander would take a value such as -Very for this flag.
    program.version(VERSION, '-V, --version', 'print the version of coterie');
  }
  everywhere(program, 'coterie');
  const meant = OTHER_NAMES.get(name?.toLowerCase() ?? '');
  if (meant !== undefined)
    program.error(`error: unknown command '${name}'\n(Did you mean ${meant}?)`);
  return program;
};

/** `typed` is the command with those above it: `coterie ring show`. */
const everywhere = (command: Command, typed: string): void => {
  for (const option of command.options) {
    if (/[<[](file|dir)[>\]]/.test(option.flags)) option.argParser(path);
  }
  for (const argument of command.registeredArguments) {
    if (argument.name() === 'file') argument.argParser(path);
    if (argument.name() === 'dir') argument.argParser(folder);
  }
  command
    .exitOverride()
    .showHelpAfterError(`See ${typed} --help`)
    .configureOutput({
      outputError: (message, write) => write(printable(withoutPasswords(message))),
    });
  for (const each of command.commands) everywhere(each, `${typed} ${each.name()}`);
};
