/** The commands of sorted sets that name their members. */
import { byteString } from '../../base/ids.ts';
import { eachOf, mapped } from '../../base/slices.ts';
import type { Slices } from '../../base/slices.ts';
import type { Draft } from '../draft.ts';
import { floatIn } from '../floats.ts';
import { checkEntry } from '../limits.ts';
import { CommandError } from '../results.ts';
import type { Result } from '../results.ts';
import type { Scored } from '../sorted-set.ts';
import { bytesOfScore } from './named.ts';
import { scanned } from './scans.ts';
import {
  NO_FLOAT,
  SYNTAX_ERROR,
  arrayOf,
  lookup,
  optionOf,
  reading,
  writing,
  wrongArity,
} from './spec.ts';
import type { Args, CommandSpec, CommandSpecs } from './spec.ts';

type Flags = ReadonlySet<string>;

const FLAGS: Flags = new Set(['nx', 'xx', 'gt', 'lt', 'ch', 'incr']);
/** These flags exclude each other, and each may keep a member's present score. */
const KEEPING_FLAGS: readonly string[] = ['nx', 'gt', 'lt'];

/** Rejects a number that overflows or underflows a float. */
const scoreIn = (arg: Uint8Array): number => {
  const text = byteString(arg);
  const score = floatIn(text);
  const isOutOfRange = (score === 0 || !Number.isFinite(score)) && /^[^e]*[1-9]/i.test(text);
  if (score === undefined || isOutOfRange) throw new CommandError(NO_FLOAT);
  return score;
};

const checkFlags = (flags: Flags, pairs: number): void => {
  if (pairs === 0 || !Number.isInteger(pairs)) throw new CommandError(SYNTAX_ERROR);
  if (flags.has('nx') && flags.has('xx')) {
    throw new CommandError('ERR XX and NX options at the same time are not compatible');
  }
  if (KEEPING_FLAGS.filter((flag) => flags.has(flag)).length > 1) {
    throw new CommandError('ERR GT, LT, and/or NX options at the same time are not compatible');
  }
  if (flags.has('incr') && pairs > 1) {
    throw new CommandError('ERR INCR option supports a single increment-element pair');
  }
};

const isRefused = (flags: Flags, before: number | undefined, score: number): boolean =>
  before === undefined
    ? flags.has('xx')
    : flags.has('nx') ||
      (flags.has('gt') && score <= before) ||
      (flags.has('lt') && score >= before);

function* increment(draft: Draft, flags: Flags, [member, by]: Scored): Slices<Result> {
  const before = draft.sortedSet().scoreOf(member);
  const score = before === undefined ? by : before + by;
  if (isRefused(flags, before, score)) return null;
  if (Number.isNaN(score)) throw new CommandError('ERR resulting score is not a number (NaN)');
  yield* draft.changeSortedSet((sorted, dot) =>
    Number.isFinite(score)
      ? sorted.incrementedTo(member, score, dot)
      : sorted.withScores(new Map([[member, score]]), dot, draft.nowMs),
  );
  return bytesOfScore(score);
}

/** A member whose score is unchanged is added again, so that it survives a concurrent remove. */
function* setScores(draft: Draft, flags: Flags, pairs: readonly Scored[]): Slices<Result> {
  const scores = new Map<string, number>();
  let count = 0;
  yield* eachOf(pairs, ([member, score]) => {
    const before = scores.get(member) ?? draft.sortedSet().scoreOf(member);
    if (isRefused(flags, before, score)) return;
    if (before === undefined || (flags.has('ch') && before !== score)) count += 1;
    scores.set(member, score);
  });
  if (scores.size > 0)
    yield* draft.changeSortedSet((sorted, dot) => sorted.withScores(scores, dot, draft.nowMs));
  return BigInt(count);
}

const leadingFlagsOf = (args: Args): readonly string[] => {
  const count = args.findIndex((arg) => !FLAGS.has(optionOf(arg)));
  return args.slice(0, count < 0 ? args.length : count).map(optionOf);
};

function* add(draft: Draft, args: Args, implied: readonly string[]): Slices<Result> {
  const given = leadingFlagsOf(args);
  const flags = new Set([...implied, ...given]);
  const words = args.slice(given.length);
  checkFlags(flags, words.length / 2);
  const pairs: Scored[] = [];
  yield* eachOf(
    words,
    (word, at) => at % 2 === 0 && pairs.push([byteString(words[at + 1]!), scoreIn(word)]),
  );
  for (const [member] of pairs) checkEntry(draft.limits, 'sorted-set', member.length);
  return yield* flags.has('incr')
    ? increment(draft, flags, pairs[0]!)
    : setScores(draft, flags, pairs);
}

function* remove(draft: Draft, args: Args): Slices<Result> {
  const held = new Set<string>();
  yield* eachOf(args, (arg) => {
    const member = byteString(arg);
    if (draft.sortedSet().scoreOf(member) !== undefined) held.add(member);
  });
  if (held.size > 0) yield* draft.changeSortedSet((sorted, dot) => sorted.without(held, dot));
  return BigInt(held.size);
}

const scoreOf = (draft: Draft, member: Uint8Array): Result => {
  const score = draft.sortedSet().scoreOf(byteString(member));
  return score === undefined ? null : bytesOfScore(score);
};

const ranking = (name: 'zrank' | 'zrevrank'): CommandSpec =>
  reading({ atLeast: 1 }, (draft, [arg, option, more]) => {
    if (more !== undefined) throw new CommandError(wrongArity(name));
    if (option !== undefined && optionOf(option) !== 'withscore')
      throw new CommandError(SYNTAX_ERROR);
    const [sorted, member] = [draft.sortedSet(), byteString(arg!)];
    const score = sorted.scoreOf(member);
    if (score === undefined) return null;
    const below = sorted.countBelow(score, member);
    const rank = BigInt(name === 'zrank' ? below : sorted.size - 1 - below);
    return option === undefined ? rank : arrayOf([rank, bytesOfScore(score)]);
  });

export const SORTED_SET_COMMANDS: CommandSpecs = {
  zcard: reading(0, (draft) => BigInt(draft.count('sorted-set'))),
  zscore: lookup(1, (draft, [member]) => scoreOf(draft, member!)),
  zmscore: lookup({ atLeast: 1 }, function* (draft, members) {
    return arrayOf(yield* mapped(members, (member) => scoreOf(draft, member)));
  }),
  zrank: ranking('zrank'),
  zrevrank: ranking('zrevrank'),
  zscan: reading({ atLeast: 1 }, (draft, args) => scanned(draft, args, 'sorted-set')),
  zadd: {
    ...writing({ atLeast: 2 }, (draft, args) => add(draft, args, [])),
    needsOwner: (args) => leadingFlagsOf(args).some((flag) => KEEPING_FLAGS.includes(flag)),
  },
  zincrby: writing(2, (draft, args) => add(draft, args, ['incr'])),
  zrem: writing({ atLeast: 1 }, remove),
};
