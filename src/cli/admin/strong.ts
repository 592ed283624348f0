/** `coterie strong`: lists and adds strong prefixes, and recovers keys whose majority is lost. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { Client } from '../../client/index.ts';
import { bytesOfKey, showBytes } from '../../core/base/ids.ts';
import { parseList } from '../../core/input/words.ts';
import type { Declaring } from '../../node/features/strong/declarations.ts';
import type { Recovery, StrongStatus } from '../../node/features/strong/strong-commands.ts';
import { parseStrongPrefixes } from '../../server/strong-prefixes.ts';
import { CommandFailure, EXIT, usage } from '../shared/exit.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import { keyFrom, keyItemFrom, withKey, withKeyOrRow } from '../shared/key-input.ts';
import type { KeyFlags } from '../shared/key-input.ts';
import { Progress } from '../shared/progress.ts';
import { asUsage } from '../shared/settings.ts';
import { print, printable } from '../shared/terminal.ts';
import { ask, showing, shows } from './operator.ts';
import type { OperatorFlags } from './operator.ts';
import { recoveryText, statusText } from './strong-text.ts';

type AddFlags = OperatorFlags & KeyFlags & { readonly site?: string };
type RecoverFlags = OperatorFlags & KeyFlags & { readonly key?: string; readonly yes?: boolean };

const POLL_MS = 100;
const POLLS_FOR_ACCEPTORS = 300;

export const addStrongCommand = (program: Command): void => {
  const strong = program
    .command('strong')
    .description('manage strong prefixes, whose keys are linearizable')
    .addHelpText('after', '\nExample:\n  coterie strong add lock:\n');
  shows(strong.command('status', { isDefault: true }).alias('list'), 'strong status --watch')
    .description('show the strong prefixes, and the partitions that have no majority (default)')
    .action((flags: OperatorFlags) =>
      showing(flags, (client) => ask<StrongStatus>(client, 'strong.status'), statusText),
    );
  withConnection(withKey(strong.command('add')).argument('<prefixes...>'), 'strong add lock: user:')
    .description(
      'make prefixes strong, permanently; all nodes must be up, and the prefixes must hold no values',
    )
    .option('--site <site>', 'home site of the prefixes; required in a multi-site cluster')
    .action((texts: readonly string[], flags: AddFlags) => {
      const prefixes = prefixesIn(texts, flags);
      return withClient(flags, async (client) => {
        for (const prefix of prefixes) await add(client, prefix, flags);
      });
    });
  withConnection(withKeyOrRow(strong.command('recover')), 'strong recover', 'strong recover --yes')
    .description(
      'show what may be lost in partitions that have permanently lost their majority; with --yes, force recovery',
    )
    .option(
      '--key <key>',
      "also recover the partition of this key, if most of the key's replicas are corrupt",
    )
    .option('--yes', 'accept that acknowledged writes may be lost')
    .action((flags: RecoverFlags) => recover(flags));
};

/** As after `--strong`, commas part them. With `--escaped` each is taken exactly. */
const prefixesIn = (texts: readonly string[], flags: KeyFlags): readonly Uint8Array[] => {
  if (flags.escaped === true) return texts.map((text) => keyFrom(text, flags));
  const parted = parseList(texts.join(','), 'phrases')!;
  if (parted.length === 0) throw usage('strong add: expected prefixes such as lock:,user:');
  return asUsage(() => parseStrongPrefixes(parted, 'strong add')).map((each) => bytesOfKey(each));
};

const add = async (client: Client, prefix: Uint8Array, { site, json }: AddFlags): Promise<void> => {
  const { sites } = await client.status();
  if (site === undefined && sites.length > 1) {
    throw usage(
      `--site is required in a multi-site cluster. Choose the home site from ${sites.map(({ name }) => name).join(', ')}`,
    );
  }
  const args = { prefix, ...(site !== undefined && { site }) };
  const progress = new Progress('percent checked for existing keys', 100, json !== true);
  try {
    for (let polls = 1; ; polls++) {
      const step = await ask<Declaring>(client, 'strong.add', args);
      if (step.state === 'strong') break;
      progress.step(Math.floor(100 * step.progress) - progress.done);
      if (step.progress === 1 && polls % POLLS_FOR_ACCEPTORS === 0)
        await refuseWithoutAcceptors(client);
      await sleep(POLL_MS);
    }
  } finally {
    progress.clear();
  }
  if (json === true) print({ prefix: showBytes(prefix), state: 'strong' });
  else process.stdout.write(`${showBytes(prefix)} is strong\n`);
};

/** The first acceptors need all members, so a node that is down would keep the command waiting. */
const refuseWithoutAcceptors = async (client: Client): Promise<void> => {
  const { noAcceptorsYet } = await ask<StrongStatus>(client, 'strong.status');
  if (noAcceptorsYet === undefined) return;
  throw new CommandFailure(
    `strong keys have no acceptors yet (${noAcceptorsYet}). Run the command again later.`,
    EXIT.unknown,
  );
};

const recover = (flags: RecoverFlags): Promise<void> => {
  const key = flags.key !== undefined && { key: keyItemFrom(flags.key, flags) };
  const args = { ...key, confirmed: flags.yes === true };
  return withClient(flags, async (client) => {
    const recovery = await ask<Recovery>(client, 'strong.recover', args);
    if (flags.json === true) print(recovery);
    else process.stdout.write(printable(recoveryText(recovery)));
    if (recovery.shards.length > 0 && !recovery.recovered) {
      throw new CommandFailure('nothing was changed: to go ahead, add --yes', EXIT.refused);
    }
    if (recovery.waitingFor.length > 0) throw new CommandFailure('', EXIT.refused);
  });
};
