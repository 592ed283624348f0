/** Settings on the command line: every one is a flag, a variable and a key of the JSON file. */
import { existsSync } from 'node:fs';
import { Option } from 'commander';
import type { Command } from 'commander';
import { containerBytes } from '../../adapters/process-memory.ts';
import { textOfFile } from '../../adapters/text-file.ts';
import { userPath } from '../../adapters/user-path.ts';
import { parseJson } from '../../core/input/json.ts';
import { parseList } from '../../core/input/words.ts';
import { parsePrefixDefaults } from '../../node/requests/coordinator/prefix-defaults.ts';
import type { PrefixDefaults } from '../../node/requests/coordinator/prefix-defaults.ts';
import {
  SETTINGS,
  effectiveSettings,
  flagOf,
  isLimitSetting,
} from '../../node/runtime/config/settings.ts';
import type { Effective, Setting } from '../../node/runtime/config/settings.ts';
import { straySyntaxFailure, straySyntaxIn } from './environment-files.ts';
import { usage } from './exit.ts';

/** Adds `--config` and a flag for each setting; the help hides limits and intervals. */
export const withSettings = (command: Command): Command => {
  command.option('--config <file>', 'JSON file of settings (or COTERIE_CONFIG)');
  for (const setting of SETTINGS) command.addOption(optionOf(setting));
  return command.addHelpText(
    'after',
    '\nRun coterie config for more settings. Each is available as a flag, an environment variable and a key in the JSON file.',
  );
};

const optionOf = (setting: Setting): Option => {
  const { kind, about } = setting;
  const option = new Option(`${flagOf(setting)}${kind === 'flag' ? '' : ` <${kind}>`}`, about);
  if (kind === 'list') option.argParser(collect);
  return isLimitSetting(setting) ? option.hideHelp() : option;
};

/** The settings in force for `command` as called. Throws a usage failure that names a bad one. */
export const settingsOf = (command: Command): readonly Effective[] => {
  const path = (command.opts()['config'] as string | undefined) ?? configVariable();
  const flags = new Map<string, unknown>();
  for (const setting of SETTINGS) {
    const attribute = optionOf(setting).attributeName();
    if (command.getOptionValueSource(attribute) === 'cli') {
      flags.set(setting.name, command.getOptionValue(attribute));
    }
  }
  return asUsage(() =>
    effectiveSettings({
      flags,
      environment: process.env,
      containerBytes: containerBytes(),
      ...(path === undefined ? {} : { file: { path, content: jsonOf(path) } }),
    }).map(withUserPath),
  );
};

const configVariable = (): string | undefined => {
  const path = process.env['COTERIE_CONFIG'];
  if (path === undefined || existsSync(path)) return path;
  const finding = straySyntaxIn('COTERIE_CONFIG', [path]);
  if (finding !== undefined) throw straySyntaxFailure(finding, '--config');
  return path;
};

const withUserPath = (each: Effective): Effective => {
  if (each.setting.kind !== 'path' || each.value === undefined) return each;
  try {
    return { ...each, value: userPath(each.value as string) };
  } catch (error) {
    throw new RangeError(`${each.setting.name} (${each.source}): ${(error as Error).message}`);
  }
};

/** Runs `task`; a RangeError becomes a usage failure. */
export const asUsage = <T>(task: () => T): T => {
  try {
    return task();
  } catch (error) {
    if (error instanceof RangeError) throw usage(error.message);
    throw error;
  }
};

/** Throws a usage failure that names an invalid entry of `--defaults`. */
export const parseDefaults = (texts: readonly string[]): PrefixDefaults => {
  try {
    return parsePrefixDefaults(texts);
  } catch (error) {
    throw usage(`--${(error as Error).message}`);
  }
};

const jsonOf = (path: string): unknown => {
  try {
    return parseJson(textOfFile(userPath(path)));
  } catch (error) {
    throw new RangeError(`--config ${path}: ${(error as Error).message}`);
  }
};

/** Reads a flag that takes a list with commas, and may be given more than once. */
export const collect = (
  value: string,
  earlier: readonly string[] | undefined,
): readonly string[] => [...(earlier ?? []), ...parseList(value, 'phrases')!];
