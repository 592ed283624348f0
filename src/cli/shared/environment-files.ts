/**
 * Finds the syntax of an environment file in paths and key prefixes. `docker --env-file` keeps it
 * in the value, which then names another directory or other keys.
 */
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parseList } from '../../core/input/words.ts';
import { flagOf } from '../../node/runtime/config/settings.ts';
import type { Effective } from '../../node/runtime/config/settings.ts';
import { usage } from './exit.ts';

const PREFIX_LISTS: ReadonlySet<string> = new Set(['strong', 'defaults']);

const SIGNS = [
  [/\r/, 'a CR (carriage return)'],
  [/^["'“‘]|["'”’]$/, 'quotes'],
  [/\s#|^#\s/, 'a comment'],
  [/^\s|\s$/, 'a space at its start or end'],
] as const;

/** Describes the stray syntax in a variable, if any. `items` are the parts of it that are used. */
export const straySyntaxIn = (variable: string, items: readonly string[]): string | undefined => {
  const sign = SIGNS.find(([shape]) => items.some((item) => shape.test(item)));
  return (
    sign &&
    `${variable} has ${sign[1]}, perhaps from an environment file: its value is ${JSON.stringify(process.env[variable])}`
  );
};

/** The failure for a `finding` of `straySyntaxIn`. */
export const straySyntaxFailure = (finding: string, flag: string): Error =>
  usage(
    `${finding}. Write only the bare value, or pass it with ${flag} if it is meant as written.`,
  );

/**
 * Throws a usage failure for stray syntax. Returns warnings instead if the data directory holds
 * data, since that node may start with no other value.
 */
export const checkEnvironment = (settings: readonly Effective[]): readonly string[] => {
  const dataDir = settings.find(({ setting }) => setting.name === 'data')!.value;
  return settings.flatMap(({ setting, origin, source }) => {
    const isList = PREFIX_LISTS.has(setting.name);
    if (origin !== 'environment' || !(isList || setting.kind === 'path')) return [];
    const text = process.env[source]!;
    const finding = straySyntaxIn(source, isList ? parseList(text, 'phrases')! : [text]);
    if (finding === undefined) return [];
    if (typeof dataDir !== 'string' || !holdsData(dataDir))
      throw straySyntaxFailure(finding, flagOf(setting));
    return [
      `${finding}. It is used as written, because the data directory already holds data. If it is meant so, pass it with ${flagOf(setting)}.`,
    ];
  });
};

const holdsData = (dataDir: string): boolean => {
  const file = join(dataDir, 'coterie.mdb');
  return existsSync(file) && statSync(file).size > 0;
};
