/** The commands that set and read the expiry of a key of any type. */
import type { Draft } from '../draft.ts';
import { isInRange } from '../integers.ts';
import { CommandError } from '../results.ts';
import { flagOf, integerOf, lookup, optionOf, writing } from './spec.ts';
import type { Args, CommandSpec, CommandSpecs } from './spec.ts';

/** The last time that a Date can hold, in the year 275760. Later expiries are cut down to it. */
export const EXPIRY_MAX_MS = 8.64e15;

/** How a command states a time. */
export type TimeForm = { readonly unitMs: bigint; readonly isRelative: boolean };

/** By the names of the options of SET. */
export const TIME_FORMS = {
  ex: { unitMs: 1000n, isRelative: true },
  px: { unitMs: 1n, isRelative: true },
  exat: { unitMs: 1000n, isRelative: false },
  pxat: { unitMs: 1n, isRelative: false },
} as const satisfies Record<string, TimeForm>;

const invalidTime = (command: string): CommandError =>
  new CommandError(`ERR invalid expire time in '${command}' command`);

const nowOf = (draft: Draft): bigint => BigInt(Math.floor(draft.nowMs));

/** In ms since the epoch. Redis refuses only what overflows 64 bits. */
const timeOf = (draft: Draft, amount: bigint, form: TimeForm, command: string): number => {
  const ms = amount * form.unitMs;
  const at = form.isRelative ? nowOf(draft) + ms : ms;
  if (!isInRange(ms) || !isInRange(at)) throw invalidTime(command);
  return Math.min(Number(at), EXPIRY_MAX_MS);
};

/** The time of an expiry that is given with a string, where the amount must be positive. */
export const positiveTimeOf = (
  draft: Draft,
  arg: Uint8Array,
  form: TimeForm,
  command: string,
): number => {
  const amount = integerOf(arg);
  if (amount <= 0n) throw invalidTime(command);
  return timeOf(draft, amount, form, command);
};

/** Whether there was an expiry to remove. */
export const persist = (draft: Draft): boolean =>
  draft.expiresAt !== Infinity && draft.expire(Infinity);

type Condition = (before: number, after: number) => boolean;

const CONDITIONS: ReadonlyMap<string, Condition> = new Map<string, Condition>([
  ['nx', (before) => before === Infinity],
  ['xx', (before) => before !== Infinity],
  ['gt', (before, after) => after > before],
  ['lt', (before, after) => after < before],
]);

const conditionsOf = (args: Args): Condition[] => {
  const unknown = args.find((arg) => !CONDITIONS.has(optionOf(arg)));
  if (unknown !== undefined) {
    const shown = new TextDecoder().decode(unknown.subarray(0, 128));
    throw new CommandError(`ERR Unsupported option ${shown}`);
  }
  const names = new Set(args.map(optionOf));
  if (names.has('nx') && names.size > 1) {
    throw new CommandError('ERR NX and XX, GT or LT options at the same time are not compatible');
  }
  if (names.has('gt') && names.has('lt')) {
    throw new CommandError('ERR GT and LT options at the same time are not compatible');
  }
  return [...names].map((name) => CONDITIONS.get(name)!);
};

const setting = (command: string, form: TimeForm): CommandSpec =>
  writing({ atLeast: 1 }, (draft, [amount, ...options]) => {
    const conditions = conditionsOf(options);
    const at = timeOf(draft, integerOf(amount!), form, command);
    return flagOf(conditions.every((holds) => holds(draft.expiresAt, at)) && draft.expire(at));
  });

const showing = ({ unitMs, isRelative }: TimeForm): CommandSpec =>
  lookup(0, (draft) => {
    if (draft.type === 'none') return -2n;
    if (draft.expiresAt === Infinity) return -1n;
    const ms = BigInt(Math.floor(draft.expiresAt)) - (isRelative ? nowOf(draft) : 0n);
    return (ms + unitMs / 2n) / unitMs;
  });

export const EXPIRY_COMMANDS: CommandSpecs = {
  expire: setting('expire', TIME_FORMS.ex),
  pexpire: setting('pexpire', TIME_FORMS.px),
  expireat: setting('expireat', TIME_FORMS.exat),
  pexpireat: setting('pexpireat', TIME_FORMS.pxat),
  ttl: showing(TIME_FORMS.ex),
  pttl: showing(TIME_FORMS.px),
  expiretime: showing(TIME_FORMS.exat),
  pexpiretime: showing(TIME_FORMS.pxat),
  persist: writing(0, (draft) => flagOf(persist(draft))),
};
