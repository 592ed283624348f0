/** `coterie sorted-set` and `list`: the collections that have an order. */
import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import type { ListHandle, SortedSetHandle } from '../../client/index.ts';
import { floatIn, textOfFloat } from '../../core/datatypes/floats.ts';
import { CommandFailure, EXIT, integer } from '../shared/exit.ts';
import { requireUnits } from '../shared/flag-values.ts';
import { keyFrom } from '../shared/key-input.ts';
import { print } from '../shared/terminal.ts';
import { collectionAsJson, collectionAsLines, numberAsJson } from './content-text.ts';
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

const POPPED_TWICE =
  '\nDuring a network partition, two clients may pop or shift the same element.\nA strong prefix prevents that.';

export const addOrderedKeyCommands = (program: Command): void => {
  const sorted = program.command('sorted-set').description('read and modify a sorted set');
  addSortedSetChanges(sorted);
  addSortedSetReads(sorted);
  requireUnits(sorted);
  const list = program
    .command('list')
    .description('read and modify a list; to list keys, use scan')
    .addHelpText('afterAll', POPPED_TWICE);
  addElementCommands(list);
  requireUnits(list);
};

const addSortedSetChanges = (sorted: Command): void => {
  const keyed = (name: string): Command => sorted.command(name).argument('<key>');
  const add = keyed('add').argument('<member>').argument('<score>', 'a number', float);
  changing(add, 'sorted-set add scores alice 12.5')
    .description('add a member or replace its score, and print how many were new')
    .action((key: string, member: string, score: number, flags: TypedFlags) =>
      on(key, flags, async (target) => {
        const isNew = await sortedSetOf(target).add(keyFrom(member, flags), score);
        printCount('added', Number(isNew), flags);
      }),
    );
  const increment = keyed('increment').argument('<member>').argument('[by]', 'a number', float, 1);
  changing(increment, 'sorted-set increment scores alice -2')
    .description('increment the score of a member, and print the new score')
    .action((key: string, member: string, by: number, flags: TypedFlags) =>
      on(key, flags, async (target) => {
        const score = await sortedSetOf(target).increment(keyFrom(member, flags), by);
        printChanged('score', score, flags);
      }),
    );
  changing(keyed('remove').alias('delete').argument('<members...>'), 'sorted-set delete scores bob')
    .description('remove members, and print how many were removed')
    .action((key: string, texts: string[], flags: TypedFlags) =>
      on(key, flags, async (target) => {
        printCount('removed', await sortedSetOf(target).delete(...allFrom(texts, flags)), flags);
      }),
    );
  changing(
    keyed('delete-below').argument('<score>', 'a number', float),
    'sorted-set delete-below scores 10',
  )
    .description('remove the members with a lower score, and print how many were removed')
    .action((key: string, score: number, flags: TypedFlags) =>
      on(key, flags, async (target) => {
        printCount('removed', await sortedSetOf(target).deleteBelow(score), flags);
      }),
    );
};

const addSortedSetReads = (sorted: Command): void => {
  const keyed = (name: string): Command => sorted.command(name).argument('<key>');
  for (const [name, what] of [
    ['score', 'the score of a member'],
    ['rank', 'the rank of a member, which is 0 for the highest score'],
  ] as const) {
    reading(keyed(name).argument('<member>'), `sorted-set ${name} scores alice`)
      .description(`print ${what}; exit 1 if the member does not exist`)
      .action((key: string, member: string, flags: TypedFlags) =>
        on(key, flags, async (target) => {
          const found = await sortedSetOf(target)[name](keyFrom(member, flags));
          if (flags.json === true)
            print({ [name]: found === undefined ? null : numberAsJson(found) });
          else if (found !== undefined) process.stdout.write(`${textOfFloat(found)}\n`);
          if (found === undefined) throw notFound(`${key} has no member ${member}`);
        }),
      );
  }
  reading(
    keyed('top').argument('[count]', 'number of members', positive, 10),
    'sorted-set top scores 3',
  )
    .description('print the members with the highest scores; exit 1 if there are none')
    .action((key: string, count: number, flags: TypedFlags) =>
      on(key, flags, async (target) => {
        const top = { type: 'sorted-set', scores: await sortedSetOf(target).top(count) } as const;
        if (flags.json === true) print(collectionAsJson(top));
        else process.stdout.write(collectionAsLines(top));
        if (top.scores.length === 0) throw notFound(`${key} has no members`);
      }),
    );
  addListCommand(sorted, 'sorted-set list scores', 'all members in ascending score order');
};

const addElementCommands = (list: Command): void => {
  const keyed = (name: string): Command => list.command(name).argument('<key>');
  changing(keyed('push').argument('<elements...>'), 'list push recent page:7 --size-max 100')
    .description('append elements, and print the new size')
    .option(
      '--size-max <count>',
      'trim the list to this length by dropping its first elements',
      positive,
    )
    .action((key: string, texts: string[], flags: TypedFlags & { readonly sizeMax?: number }) =>
      on(key, flags, async (target) => {
        const size = await listOf(target, flags.sizeMax).push(...allFrom(texts, flags));
        printChanged('size', size, flags);
      }),
    );
  for (const [name, end] of [
    ['pop', 'last'],
    ['shift', 'first'],
  ] as const) {
    changing(keyed(name), `list ${name} recent`)
      .description(`remove and print the ${end} element; exit 1 if there is none`)
      .action((key: string, flags: TypedFlags) =>
        on(key, flags, async (target) => {
          const element = await listOf(target)[name]();
          printValue(element, flags);
          if (element === undefined) throw notFound(`${key} has no elements`);
        }),
      );
  }
  addListCommand(list, 'list list recent', 'the elements');
};

const sortedSetOf = ({ client, key, options }: Target): SortedSetHandle<Uint8Array> =>
  client.sortedSetOf(key, options);

const listOf = ({ client, key, options }: Target, sizeMax?: number): ListHandle<Uint8Array> =>
  client.listOf(key, { ...options, sizeMax });

const float = (text: string): number => {
  const value = floatIn(text);
  if (value === undefined) throw new InvalidArgumentError('expected a number');
  return value;
};

const positive = (text: string): number => {
  const value = integer(text);
  if (value < 1) throw new InvalidArgumentError('expected an integer from 1');
  return value;
};

const notFound = (message: string): CommandFailure => new CommandFailure(message, EXIT.notFound);

const printChanged = (what: 'score' | 'size', value: number, { json }: TypedFlags): void => {
  if (json === true) print({ outcome: 'applied', [what]: numberAsJson(value) });
  else process.stdout.write(`${textOfFloat(value)}\n`);
};
