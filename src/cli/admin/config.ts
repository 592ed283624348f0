/** `coterie config`: every setting, and with `--effective` its value and where it comes from. */
import type { Command } from 'commander';
import { doubtsOfDefaults } from '../../node/requests/coordinator/prefix-defaults.ts';
import type { Config } from '../../node/runtime/config/config.ts';
import { settingsDocument } from '../../node/runtime/config/settings-document.ts';
import {
  SETTINGS,
  configFrom,
  flagOf,
  readable,
  variableOf,
} from '../../node/runtime/config/settings.ts';
import type { Effective, Setting } from '../../node/runtime/config/settings.ts';
import { checkCache } from '../../server/cache-check.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import { checkEnvironment } from '../shared/environment-files.ts';
import { asUsage, parseDefaults, settingsOf, withSettings } from '../shared/settings.ts';
import type { Client } from '../../client/index.ts';
import { answered, ask, askEveryNode, refuseSilence, showing, shows } from './operator.ts';
import type { OperatorFlags } from './operator.ts';
import { tableText } from '../shared/table.ts';
import { note, print } from '../shared/terminal.ts';

type ConfigFlags = {
  readonly effective?: boolean;
  readonly json?: boolean;
  readonly markdown?: boolean;
};

export const addConfigCommand = (program: Command): void => {
  const config = withSettings(program.command('config'));
  config
    .description('list every setting; accepts the same flags, variables and file as start')
    .option('--effective', 'show the value of each setting and where it comes from')
    .option('--json', 'print JSON')
    .option('--markdown', 'print the settings page of the manual')
    .addHelpText('after', '\nExample:\n  COTERIE_PATIENCE_MS=50ms coterie config --effective\n')
    .action((flags: ConfigFlags, command: Command) => {
      const settings = settingsOf(command);
      const limits = asUsage(() => configFrom(settings));
      if (flags.markdown === true) process.stdout.write(settingsDocument());
      else if (flags.json === true) print(Object.fromEntries(settings.map(jsonOf)));
      else process.stdout.write(flags.effective === true ? effective(settings) : all(settings));
      if (flags.effective !== true) return;
      for (const warning of checkEnvironment(settings)) note(warning);
      checkDefaults(settings, limits);
    });
  shows(config.command('running'), 'config running --url ws://127.0.0.1:7400')
    .description('show the current limits and log levels of a running node')
    .action((_: unknown, command: Command) => {
      const flags = command.optsWithGlobals<OperatorFlags>();
      return showing(flags, (client) => ask<Running>(client, 'config.show'), runningText);
    });
  withConnection(
    config.command('set').argument('<name>').argument('<value>'),
    'config set lingerMs 500ms --every-node',
    'config set logLevel.handoff debug',
  )
    .description('change a live setting of a running node; the change lasts until it restarts')
    .option('--every-node', 'change all nodes, not only the node at --url')
    .action((name: string, value: string, _: unknown, command: Command) => {
      const flags = command.optsWithGlobals<OperatorFlags>();
      return withClient(flags, (client) => set(client, name, value, flags));
    });
};

/** Warns and fails as a start would for `defaults`. */
const checkDefaults = (settings: readonly Effective[], limits: Config): void => {
  const listOf = (name: string): readonly string[] =>
    settings.find(({ setting }) => setting.name === name)!.value as readonly string[];
  const defaults = parseDefaults(listOf('defaults'));
  for (const doubt of doubtsOfDefaults(listOf('defaults'))) note(doubt);
  asUsage(() => checkCache(defaults, limits, listOf('strong')));
};

type Running = {
  readonly node: string;
  readonly settings: readonly { name: string; value: number | string; change: string }[];
};

type Changed = { readonly node: string; readonly before: unknown; readonly after: unknown };

const runningText = ({ settings }: Running): string =>
  tableText(
    ['SETTING', 'VALUE', 'CHANGE'],
    settings.map(({ name, value, change }) => [name, runningValue(name, value), change]),
  );

const runningValue = (name: string, value: unknown): string =>
  valueText(SETTINGS.find((each) => each.name === name)?.kind, value);

const valueText = (kind: Setting['kind'] | undefined, value: unknown): string =>
  kind === 'ms' || kind === 'bytes' ? readable(kind, value as number) : String(value);

const set = async (
  client: Client,
  name: string,
  value: string,
  flags: OperatorFlags,
): Promise<void> => {
  const change = (at: Client) => ask<Changed>(at, 'config.set', { name, value });
  if (flags.everyNode !== true) {
    const changed = await change(client);
    if (flags.json === true) print(changed);
    else process.stdout.write(changedText(name, changed));
    return;
  }
  // One node first, so that a bad value is refused before half of the nodes have it.
  const first = await change(client);
  const answers = (await askEveryNode(client, flags, change)).map((each) =>
    each.node === first.node ? { node: each.node, answer: first } : each,
  );
  if (flags.json === true) print(answers);
  else for (const each of answered(answers)) process.stdout.write(changedText(name, each));
  refuseSilence(answers);
};

const changedText = (name: string, { node, after }: Changed): string =>
  `${node}: ${name} = ${runningValue(name, after)}\n`;

const effective = (settings: readonly Effective[]): string =>
  tableText(
    ['SETTING', 'VALUE', 'ORIGIN'],
    settings.map((each) => [
      each.setting.name,
      shown(each),
      each.origin === 'default' ? 'default' : `${each.origin} (${each.source})`,
    ]),
  );

const all = (settings: readonly Effective[]): string =>
  tableText(
    ['SETTING', 'DEFAULT', 'FLAG', 'VARIABLE'],
    settings.map(({ setting }) => [
      setting.name,
      shown({ setting, value: setting.value }),
      flagOf(setting),
      variableOf(setting),
    ]),
  );

const shown = ({ setting, value }: Pick<Effective, 'setting' | 'value'>): string =>
  value === undefined ? '-' : valueText(setting.kind, value) || '-';

const jsonOf = ({ setting, value, origin, source }: Effective) => [
  setting.name,
  { value: value ?? null, origin, ...(source === '' ? {} : { source }) },
];
