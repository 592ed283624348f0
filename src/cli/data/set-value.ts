/** `coterie set KEY VALUE`, which shares its name with the subcommands for sets. */
import { Option } from 'commander';
import type { Command } from 'commander';
import type { HandleOptions } from '../../client/index.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { integer, usage } from '../shared/exit.ts';
import { requireUnits } from '../shared/flag-values.ts';
import { keyOrRowFrom, withKeyOrRow } from '../shared/key-input.ts';
import type { KeyFlags } from '../shared/key-input.ts';
import { print } from '../shared/terminal.ts';
import { scopeOption } from './data.ts';

type SetFlags = ConnectionFlags &
  KeyFlags &
  Pick<HandleOptions, 'w' | 'dw' | 'scope'> & { readonly ttl?: number; readonly file?: string };

/** What Redis, the client and other tools call the operations on a set. */
const LIKE_A_SUBCOMMAND =
  /^(?:s?(?:members?|ismember|card|rem|pop|scan)|del|rm|ls|get|read|put|show|size|values|clear|contains)$/;

export const addSetValueCommand = (set: Command): void => {
  const example = 'set session:7 alice --ttl 30m';
  set
    .usage('<key> <value> [--ttl <duration>] [options] | <command>')
    .addHelpText(
      'after',
      `\n--ttl expires the key: 60s, 30m, 2h. For all options: coterie set string --help\n\nExample:\n  coterie ${example}\n`,
    );
  const command = set.command('string', { isDefault: true }).argument('<key>').argument('[value]');
  withConnection(withKeyOrRow(command), example, 'set string list milk')
    .description('overwrite a key of any type; the word "string" is optional')
    .option('--file <file>', 'read the value from this file, byte for byte; - is stdin')
    .option('--ttl <duration>', 'TTL of the key: 30m, 2h')
    .option('--w <w>', 'write quorum: number of replicas that must acknowledge', integer)
    .option(
      '--dw <dw>',
      'durable write quorum: number of replicas that must commit to disk',
      integer,
    )
    .addOption(scopeOption())
    .allowExcessArguments()
    .addOption(new Option('--if-absent').hideHelp())
    .on('option:if-absent', () => {
      throw usage('set always overwrites: to write only a new key, use put --if-absent');
    })
    .action(async (text: string, argument: string | undefined, flags: SetFlags) => {
      if (set.args[0] !== command.name())
        refuseNearMiss(
          text,
          set.commands.filter((each) => each !== command),
        );
      if (command.args.length > 2) {
        throw usage(
          'set takes a key and one value: quote a value with spaces, and write EX 60 as --ttl 60s',
        );
      }
      const { w, dw, scope, ttl: ttlMs } = flags;
      const key = keyOrRowFrom(text, flags);
      const { valueFrom } = await import('./value-input.ts');
      const value = await valueFrom('set', argument, flags.file);
      await withClient(flags, async (client) => {
        await client.set(key, value, { w, dw, scope, ttlMs });
        if (flags.json === true) print({ outcome: 'applied' });
        else process.stdout.write('OK\n');
      });
    });
  requireUnits(command);
};

const refuseNearMiss = (key: string, subcommands: readonly Command[]): void => {
  const word = key.toLowerCase();
  const names = subcommands.flatMap((each) => [each.name(), ...each.aliases()]);
  if (!LIKE_A_SUBCOMMAND.test(word) && !names.some((name) => isTypoOf(word, name))) return;
  throw usage(
    `${key} looks like a subcommand, so nothing was written. To work with a set, use \`set ${names.join('|')}\`. ` +
      `To write a key of this name, use \`set string ${key} VALUE\`.`,
  );
};

/** Whether at most one letter is added, missing, changed or moved. */
const isTypoOf = (word: string, name: string): boolean =>
  /^[a-z]+$/.test(word) && shortened(word).some((each) => shortened(name).includes(each));

/** The word itself, and the word without each of its letters. */
const shortened = (word: string): readonly string[] =>
  Array.from({ length: word.length + 1 }, (_, at) => word.slice(0, at) + word.slice(at + 1));
