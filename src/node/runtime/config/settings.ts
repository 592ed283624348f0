/**
 * Settings of a node as people write them: flag, environment, JSON file or default, in that order.
 * One name makes all four, `replica.hintsMax` for example:
 *
 *     --replica-hints-max 5000 · COTERIE_REPLICA_HINTS_MAX=5000 · {"replica": {"hintsMax": 5000}}
 *
 * Durations and sizes may carry a unit (`250ms`, `5s`, `64MiB`); a bare number is in the unit of the
 * name. Whatever cannot be is a RangeError that names where it stands.
 */
import {
  DURATION_UNITS,
  SIZE_UNITS,
  ambiguityIn,
  parseCount,
  parseDuration,
  parseSize,
} from '../../../core/input/quantities.ts';
import { parseBoolean, parseChoice, parseList } from '../../../core/input/words.ts';
import { impossibleIn, raiseSizeLimits } from './config-checks.ts';
import { FORMS } from './forms.ts';
import type { Scheme } from './forms.ts';
import { LIMITS } from './config.ts';
import type { Config } from './config.ts';
import { namedLimits, valueIn, valuesOf } from './limits.ts';
import type { Limit, LimitKind } from './limits.ts';
import { MEMORY_BYTES_MIN, shareOf } from './memory.ts';
import { OPTIONS } from './options.ts';
import type { Option } from './options.ts';

export type Setting = (Limit | Option) & { readonly name: string };
export type SettingValue = number | string | boolean | readonly string[];

export type Origin =
  'flag' | 'environment' | 'file' | 'container' | 'memory' | 'derived' | 'default';

/** What a setting is, and who said so. */
export type Effective = {
  readonly setting: Setting;
  /** Undefined: said by nobody, and without a default. */
  readonly value: SettingValue | undefined;
  readonly origin: Origin;
  /** `--listen`, `COTERIE_LISTEN` or the path of the file. */
  readonly source: string;
};

export type Sources = {
  /** By setting name, as the command line had them. */
  readonly flags: ReadonlyMap<string, unknown>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly file?: { readonly path: string; readonly content: unknown };
  /** The memory limit of the container that the process runs in. */
  readonly containerBytes?: number | undefined;
};

export const SETTINGS: readonly Setting[] = [
  ...Object.entries(OPTIONS).map(([name, option]) => ({ name, ...option })),
  ...namedLimits(LIMITS).map(([name, limit]) => ({ name, ...limit })),
];

/** Whether it stands in the table of limits, rather than among the options. */
export const isLimitSetting = ({ name }: Setting): boolean => !Object.hasOwn(OPTIONS, name);

/** `replica.hintsMax` as a flag: `--replica-hints-max`. */
export const flagOf = ({ name }: Setting): string => `--${words(name).join('-')}`;
/** … and in the environment: `COTERIE_REPLICA_HINTS_MAX`. */
export const variableOf = ({ name }: Setting): string =>
  `COTERIE_${words(name).join('_').toUpperCase()}`;

/** Read by the commands themselves, or set by Kubernetes for a service called coterie. */
const OTHER_VARIABLES =
  /^COTERIE_(URL|TOKEN|CONFIG|ADMIN_URL|CA)$|_SERVICE_(HOST|PORT)|_PORT(_\d+_\w+)?$/;

/** Every setting with its value and origin. Throws RangeError for what cannot be. */
export const effectiveSettings = (sources: Sources): readonly Effective[] => {
  const fromFile = sources.file === undefined ? undefined : settingsOfFile(sources.file);
  const known = new Set(SETTINGS.map(variableOf));
  for (const name of Object.keys(sources.environment)) {
    if (name.startsWith('COTERIE_') && !known.has(name) && !OTHER_VARIABLES.test(name)) {
      const advice = adviceFor(name.slice('COTERIE_'.length), variableOf);
      throw new RangeError(`${name} in the environment is not a setting: ${advice}`);
    }
  }
  const hasCertificate =
    sources.flags.has('tls.cert') ||
    sources.environment['COTERIE_TLS_CERT'] !== undefined ||
    fromFile?.has('tls.cert') === true;
  const scheme = hasCertificate ? 'wss' : 'ws';
  const settings = SETTINGS.map((setting): Effective => {
    const { name } = setting;
    const [flag, variable] = [flagOf(setting), variableOf(setting)];
    const said = (origin: Origin, source: string, raw: unknown, where = source): Effective => {
      return { setting, value: parsed(setting, raw, where, scheme), origin, source };
    };
    if (sources.flags.has(name)) return said('flag', flag, sources.flags.get(name));
    const text = sources.environment[variable];
    if (text !== undefined) return said('environment', variable, text);
    if (fromFile?.has(name) === true) {
      const { path } = sources.file!;
      return said('file', path, fromFile.get(name), `${name} in ${path}`);
    }
    return { setting, value: setting.value, origin: 'default', source: '' };
  });
  return sizedByValues(sizedByMemory(settings, sources.containerBytes));
};

/** Raises the limits that nobody has set, where their defaults cannot hold the largest value. */
const sizedByValues = (settings: readonly Effective[]): readonly Effective[] => {
  const config = limitsIn(settings);
  if (config.valueBytesMax <= LIMITS.valueBytesMax.value) return settings;
  const raised = raiseSizeLimits(config, (name) =>
    settings.some(({ setting, origin }) => setting.name === name && origin === 'default'),
  );
  return settings.map((each) => {
    const { setting } = each;
    const source = raised.get(setting.name);
    if (source === undefined) return each;
    return { setting, value: valueIn(config, setting.name), origin: 'derived', source };
  });
};

/** Gives the limits that nobody has set their share of `memory`, or else of the container's limit. */
const sizedByMemory = (
  settings: readonly Effective[],
  containerBytes: number | undefined,
): readonly Effective[] => {
  const given = settings.find(({ setting }) => setting.name === 'memory')!;
  // A container that is too small is no reason to refuse a start: the node may have little to do.
  const memory: Effective =
    given.value !== undefined || containerBytes === undefined
      ? given
      : {
          setting: given.setting,
          value: Math.min(Math.max(containerBytes, MEMORY_BYTES_MIN), OPTIONS.memory.max),
          origin: 'container',
          source: readable('bytes', containerBytes),
        };
  const bytes = (memory.value ?? 0) as number;
  return settings.map((each) => {
    if (each === given) return memory;
    const share = each.origin === 'default' ? shareOf(each.setting.name, bytes) : undefined;
    if (share === undefined) return each;
    const { min, max } = each.setting as Limit;
    const value = Math.min(Math.max(share, min), max);
    return { setting: each.setting, value, origin: 'memory', source: readable('bytes', bytes) };
  });
};

const limitsIn = (settings: readonly Effective[]): Config => {
  const values = new Map(settings.map(({ setting, value }) => [setting.name, value]));
  return valuesOf(LIMITS, (name) => values.get(name) as number);
};

/** The limits among `settings`. Throws RangeError for a combination that cannot be. */
export const configFrom = (settings: readonly Effective[]): Config => {
  const config = limitsIn(settings);
  const impossible = impossibleIn(config);
  if (impossible !== undefined) throw new RangeError(impossible);
  return config;
};

/**
 * The default limits with those of `given` in their place, as a program hands them over: by name,
 * groups within groups. Throws RangeError.
 */
export const configWith = (given: DeepPartial<Config>, memory: number | string = 0): Config => {
  const file = { path: 'config', content: given };
  const names = settingsOfFile(file);
  const stray = SETTINGS.find((each) => !isLimitSetting(each) && names.has(each.name));
  const flags = new Map([['memory', memory]]);
  if (stray === undefined) return configFrom(effectiveSettings({ flags, environment: {}, file }));
  throw new RangeError(
    `${stray.name} does not belong in config: it is an option of startNode itself`,
  );
};

/** A limit may be text with a unit. */
export type DeepPartial<T> = {
  readonly [K in keyof T]?: T[K] extends object ? DeepPartial<T[K]> : T[K] | string;
};

/** One value as text, number or JSON, checked against its setting; `where` is who said it. */
export const parsed = (
  setting: Setting,
  raw: unknown,
  where: string,
  scheme: Scheme = 'ws',
): SettingValue => {
  const refuse = (expected: string, found = raw, why = ''): never => {
    throw new RangeError(`${where}: expected ${expected}, found ${JSON.stringify(found)}${why}`);
  };
  const form = FORMS[setting.name];
  const inForm = (item: unknown): string | readonly string[] =>
    form!.read(item, scheme) ?? refuse(form!.expected, item);
  switch (setting.kind) {
    case 'flag':
      return parseBoolean(raw) ?? refuse('true or false');
    case 'list': {
      const items =
        parseList(raw, form === undefined ? 'phrases' : 'words') ??
        refuse('a comma-separated list or an array of strings');
      return form === undefined ? items : items.flatMap(inForm);
    }
    case 'choice':
      return parseChoice(raw, setting.choices) ?? refuse(`one of ${setting.choices.join(', ')}`);
    case 'text':
    case 'path':
      if (form !== undefined) return inForm(raw);
      return typeof raw === 'string' && raw !== '' ? raw : refuse('a non-empty string');
    default: {
      const { kind, min, max } = setting;
      const value = PARSERS[kind](raw);
      if (setting.name === 'memory' && value !== undefined && value > 0 && value < MEMORY_BYTES_MIN)
        return refuse(`at least ${readable(kind, MEMORY_BYTES_MIN)}, or 0 for no budget`);
      if (value !== undefined && value >= min && value <= max) return value;
      const range = `${readable(kind, min)} to ${readable(kind, max)}${HINTS[kind]}`;
      return refuse(range, raw, ambiguityIn(raw, kind));
    }
  }
};

const PARSERS = { count: parseCount, ms: parseDuration, bytes: parseSize } as const;
const HINTS: Readonly<Record<LimitKind, string>> = {
  count: ', a whole number',
  ms: ' (a number of ms, or one with ms, s, m, h or d)',
  bytes: ' (a number of bytes, or one with B, kB, MB, GB, KiB, MiB or GiB)',
};

/** `64 MiB`, `10 GB`, `1 h`, `4096`: the largest unit that says it in whole numbers. */
export const readable = (kind: LimitKind, value: number): string => {
  if (kind === 'count') return String(value);
  const units =
    kind === 'ms' ? ['d', 'h', 's', 'ms'] : ['GiB', 'GB', 'MiB', 'MB', 'KiB', 'kB', 'B'];
  const scaleOf = (unit: string): number =>
    (kind === 'ms' ? DURATION_UNITS : SIZE_UNITS).get(unit.toLowerCase())!;
  const unit = units.find((each) => value !== 0 && value % scaleOf(each) === 0);
  return unit === undefined ? `0 ${units.at(-1)}` : `${value / scaleOf(unit)} ${unit}`;
};

/** Names with values of a settings file: nested by the dots of the names. */
const settingsOfFile = ({ path, content }: NonNullable<Sources['file']>): Map<string, unknown> => {
  const names = new Set(SETTINGS.map(({ name }) => name));
  const groups = new Set([...names].flatMap((name) => prefixesOf(name)));
  const found = new Map<string, unknown>();
  const walk = (object: unknown, prefix: string): void => {
    if (typeof object !== 'object' || object === null || Array.isArray(object)) {
      throw new RangeError(
        `${prefix === '' ? 'the top level' : prefix} in ${path}: expected an object`,
      );
    }
    for (const [key, value] of Object.entries(object)) {
      const name = prefix === '' ? key : `${prefix}.${key}`;
      if (found.has(name) && JSON.stringify(found.get(name)) !== JSON.stringify(value)) {
        throw new RangeError(`${name} in ${path} is given twice, with different values: keep one`);
      }
      if (names.has(name)) found.set(name, value);
      else if (groups.has(name)) walk(value, name);
      else throw new RangeError(`${name} in ${path} is not a setting: ${adviceFor(name)}`);
    }
  };
  walk(content, '');
  return found;
};

const lettersOf = (name: string): string => name.toLowerCase().replace(/[^a-z]/g, '');

/** These options of `startNode` have another name as settings. */
const SETTING_OF_OPTION: ReadonlyMap<string, string> = new Map([
  ['datadir', 'data'],
  ['seeds', 'seed'],
  ['clustername', 'cluster'],
]);

/** Names the setting that an unknown name probably means, whatever its case and punctuation. */
export const adviceFor = (
  unknown: string,
  spell: (setting: Setting) => string = ({ name }) => name,
): string => {
  const letters = SETTING_OF_OPTION.get(lettersOf(unknown)) ?? lettersOf(unknown);
  const meant = SETTINGS.find(({ name }) => lettersOf(name) === letters);
  return meant === undefined ? '`coterie config` lists all settings' : `write ${spell(meant)}`;
};

const prefixesOf = (name: string): readonly string[] => {
  const parts = name.split('.');
  return parts.slice(1).map((_, i) => parts.slice(0, i + 1).join('.'));
};

const words = (name: string): readonly string[] =>
  name
    .replaceAll('.', '-')
    .replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
    .split('-');
