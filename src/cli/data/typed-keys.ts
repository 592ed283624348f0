/** `coterie increment`, `set` and `map`: the counters, sets and maps that the nodes keep. */
import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { CommandFailure, EXIT, usage } from '../shared/exit.ts';
import { keyFrom } from '../shared/key-input.ts';
import { print } from '../shared/terminal.ts';
import { addSetValueCommand } from './set-value.ts';
import {
  addListCommand,
  allFrom,
  changing,
  on,
  printCount,
  printValue,
  reading,
} from './typed-command.ts';
import type { Target, TypedFlags } from './typed-command.ts';

export const addTypedKeyCommands = (program: Command): void => {
  const examples = ['increment visits', 'increment stock:7 -3', 'increment limit:alice --ttl 1m'];
  changing(program.command('increment').argument('<key>').argument('[by]', BY, amount), ...examples)
    .description('increment a counter, and print its new value')
    .action((key: string, by: bigint | undefined, flags: TypedFlags) =>
      on(key, flags, async ({ client, key: name, options }) => {
        printTotal(await client.increment(name, by ?? 1n, options), flags);
      }),
    );
  const set = program
    .command('set')
    .description('overwrite a key with a value, or read and modify a set');
  addSetValueCommand(set);
  addSetCommands(set);
  addMapCommands(program.command('map').description('read and modify a map (a Redis hash)'));
};

const addSetCommands = (set: Command): void => {
  const members = (name: string): Command =>
    set.command(name).argument('<key>').argument('<members...>');
  changing(members('add'), 'set add online alice bob --ttl 5m --renew')
    .description('add members, and print how many were new')
    .action((key: string, texts: string[], flags: TypedFlags) =>
      on(key, flags, async (target) => {
        printCount('added', await setOf(target).add(...allFrom(texts, flags)), flags);
      }),
    );
  changing(members('remove').alias('delete'), 'set delete online bob')
    .description('remove members, and print how many were removed')
    .action((key: string, texts: string[], flags: TypedFlags) =>
      on(key, flags, async (target) => {
        printCount('removed', await setOf(target).delete(...allFrom(texts, flags)), flags);
      }),
    );
  reading(set.command('has').argument('<key>').argument('<member>'), 'set has online alice')
    .description('print whether the set contains a member; exit 1 if it does not')
    .action((key: string, member: string, flags: TypedFlags) =>
      on(key, flags, async (target) => {
        const has = await setOf(target).has(keyFrom(member, flags));
        if (flags.json === true) print({ has });
        else process.stdout.write(has ? 'yes\n' : 'no\n');
        if (!has) throw new CommandFailure(`${key} has no member ${member}`, EXIT.notFound);
      }),
    );
  addListCommand(set, 'set list online', 'the members');
};

const addMapCommands = (map: Command): void => {
  const keyed = (name: string): Command => map.command(name).argument('<key>');
  changing(keyed('put').alias('set').argument('<pairs...>'), 'map set user:7 name Alice theme dark')
    .description('set fields, each given as a name and a value, and print how many were new')
    .action((key: string, texts: string[], flags: TypedFlags) => {
      if (texts.length % 2 !== 0) throw usage(`the field ${texts.at(-1)} needs a value`);
      const all = allFrom(texts, flags);
      const pairs = all.flatMap((name, at) =>
        at % 2 === 0 ? [[name, all[at + 1]!] as const] : [],
      );
      return on(key, flags, async (target) => {
        printCount('added', await mapOf(target).setAll(pairs), flags);
      });
    });
  changing(keyed('remove').alias('delete').argument('<fields...>'), 'map delete user:7 theme')
    .description('remove fields, and print how many were removed')
    .action((key: string, texts: string[], flags: TypedFlags) =>
      on(key, flags, async (target) => {
        printCount('removed', await mapOf(target).delete(...allFrom(texts, flags)), flags);
      }),
    );
  const increment = keyed('increment').argument('<field>').argument('[by]', BY, amount);
  changing(increment, 'map increment user:7 logins')
    .description('increment a counter field, and print its new value')
    .action((key: string, field: string, by: bigint | undefined, flags: TypedFlags) =>
      on(key, flags, async (target) => {
        printTotal(await mapOf(target).increment(keyFrom(field, flags), by ?? 1n), flags);
      }),
    );
  reading(keyed('get').argument('<field>'), 'map get user:7 name')
    .description('print the value of a field; exit 1 if there is none')
    .action((key: string, field: string, flags: TypedFlags) =>
      on(key, flags, async (target) => {
        const value = await mapOf(target).get(keyFrom(field, flags));
        printValue(value, flags);
        if (value !== undefined) return;
        throw new CommandFailure(`${key} has no field ${field}`, EXIT.notFound);
      }),
    );
  addListCommand(map, 'map list user:7 --json', 'the fields with their values');
};

const BY = 'a 64-bit integer, negative to decrement (default: 1)';

const amount = (text: string): bigint => {
  if (/^[-+]?\d+$/.test(text)) return BigInt(text);
  throw new InvalidArgumentError('expected an integer');
};

const setOf = ({ client, key, options }: Target) => client.setOf(key, options);
const mapOf = ({ client, key, options }: Target) => client.mapOf(key, options);

/** In JSON it is text, since most parsers round large numbers. */
const printTotal = (total: bigint, { json }: TypedFlags): void => {
  if (json === true) print({ outcome: 'applied', total: String(total) });
  else process.stdout.write(`${total}\n`);
};
