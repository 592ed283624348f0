/** `coterie delete`: its flags, and the delete of one key. */
import type { Command } from 'commander';
import type { Client, CoterieError, KeyInput } from '../../client/index.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import { usage } from '../shared/exit.ts';
import { keyOrRowFrom, keyPrintedAs, keyText } from '../shared/key-input.ts';
import { note } from '../shared/terminal.ts';
import { isGroup, putOptions, takenAsTyped, write, writeOptions } from './data.ts';
import type { DataFlags } from './data.ts';
import { deletePrefixes } from './delete-prefixes.ts';
import type { DeleteFlags } from './delete-prefixes.ts';
import { prefixOption } from './scan.ts';

const FLAGS_OF_ONE_KEY = ['sort', 'parts', 'context', 'ifContext'];

export const addDeleteCommand = (program: Command): void => {
  const command = program
    .command('delete')
    .alias('del')
    .argument('[key]')
    .description(
      'delete the current values of a key, or with --context those that an earlier get returned; with --prefix, many keys',
    )
    .addOption(
      prefixOption('all keys with this prefix, except strong keys and groups').conflicts(
        FLAGS_OF_ONE_KEY,
      ),
    )
    .option('--yes', 'confirm --prefix, which otherwise only counts the keys');
  withConnection(writeOptions(command), 'delete cart:alice', 'delete --prefix cart: --yes').action(
    (text: string | undefined, flags: DeleteFlags) => {
      if ((text === undefined) === (flags.prefix === undefined)) {
        throw usage('delete takes either a key or --prefix');
      }
      if (text === undefined) return deletePrefixes(flags.prefix!, flags);
      if (flags.yes === true) throw usage('--yes needs --prefix');
      return deleteKey(text, flags);
    },
  );
};

const deleteKey = async (text: string, flags: DataFlags): Promise<void> => {
  const [key, options] = [keyOrRowFrom(text, flags), putOptions(flags)];
  await withClient(flags, async (client) => {
    const wasAbsent = await isAbsent(client, key, flags);
    await write(flags, client.delete(key, options));
    if (await isGroup(client, text, flags)) {
      note(`${text} is a group, and its rows were not deleted. To delete a row, add --sort.`);
    } else if (wasAbsent) {
      const advice = text.includes('*')
        ? '. Wildcards are not supported. To delete many keys, use --prefix.'
        : '';
      note(`found nothing to delete at ${keyText(text, flags)}${advice}`);
    }
  });
  if (keyPrintedAs(text, flags) !== undefined) note(takenAsTyped(text));
};

/** A failed read counts as no, since the delete may work all the same if a node answers at all. */
const isAbsent = (client: Client, key: KeyInput, { scope }: DataFlags): Promise<boolean> =>
  client.get(key, { scope, typed: true, degraded: false }).then(
    ({ state }) => state !== 'found',
    (error: CoterieError) => (error.code === 'UNREACHABLE' ? Promise.reject(error) : false),
  );
