/** The commands of lists. */
import { sameBytes } from '../../base/bytes.ts';
import { ENTRY_STEPS } from '../draft.ts';
import type { Draft } from '../draft.ts';
import { checkEntry } from '../limits.ts';
import type { End, Positioned } from '../list.ts';
import { CommandError, OK } from '../results.ts';
import type { Result } from '../results.ts';
import {
  SYNTAX_ERROR,
  arrayOf,
  countOf,
  indexSpanOf,
  integerOf,
  listing,
  optionOf,
  reading,
  signedCountOf,
  writing,
  wrongArity,
} from './spec.ts';
import type { Args, ArrayResult, CommandSpec, CommandSpecs } from './spec.ts';

/** A search reads so many elements at a time. */
const SEARCH_PAGE = 128;

const ZERO_RANK =
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
  'or use negative to start from the end of the list';

const replyOf = (draft: Draft, found: readonly Positioned[]): ArrayResult =>
  listing(
    draft,
    'list',
    found.map(([, { value }]) => value),
  );

const remove = (draft: Draft, found: readonly Positioned[]): void => {
  if (found.length > 0) draft.changeList((list) => list.without(found));
};

const pushing = (end: End, condition?: 'if it exists'): CommandSpec =>
  writing({ atLeast: 1 }, (draft, values) => {
    if (draft.count('list') === 0 && condition !== undefined) return 0n;
    for (const { length } of values) checkEntry(draft.limits, 'list', length);
    draft.changeList((list, dot) => list.pushed(end, values, dot, draft.nowMs));
    return BigInt(draft.count('list'));
  });

const popping = (name: string, end: End): CommandSpec =>
  writing({ atLeast: 0 }, (draft, [amount, more]) => {
    if (more !== undefined) throw new CommandError(wrongArity(name));
    const count = amount === undefined ? 1 : countOf(amount);
    if (draft.count('list') === 0) return null;
    const found = draft.list().slice(0, count, end);
    const reply = replyOf(draft, found);
    remove(draft, found);
    return amount === undefined ? reply.items[0]! : reply;
  });

const range = (draft: Draft, first: Uint8Array, last: Uint8Array): ArrayResult => {
  const span = indexSpanOf(first, last)(draft.list());
  return replyOf(draft, draft.list().slice(...span));
};

const trim = (draft: Draft, [first, last]: Args): Result => {
  const [from, to] = indexSpanOf(first!, last!)(draft.list());
  remove(draft, [...draft.list().slice(0, from), ...draft.list().slice(to, Infinity)]);
  return OK;
};

type Match = { readonly index: number; readonly entry: Positioned };

/** The first `count` elements that equal `value`, among the `depth` nearest to `end`. */
const search = (
  draft: Draft,
  value: Uint8Array,
  end: End,
  count: number,
  depth = Infinity,
): readonly Match[] => {
  const [list, size] = [draft.list(), draft.count('list')];
  const matches: Match[] = [];
  for (let at = 0; at < Math.min(size, depth) && matches.length < count;) {
    for (const entry of list.slice(at, Math.min(at + SEARCH_PAGE, depth), end)) {
      const found = entry[1].value;
      draft.charge(ENTRY_STEPS + (found.length === value.length ? value.length : 0));
      if (sameBytes(found, value))
        matches.push({ index: end === 'head' ? at : size - 1 - at, entry });
      at += 1;
    }
  }
  return matches.slice(0, count);
};

const removeEqual = (draft: Draft, [amount, value]: Args): Result => {
  const count = Number(integerOf(amount!));
  const matches = search(draft, value!, count < 0 ? 'tail' : 'head', Math.abs(count) || Infinity);
  remove(
    draft,
    matches.map(({ entry }) => entry),
  );
  return BigInt(matches.length);
};

const positions = (draft: Draft, [value, ...args]: Args): Result => {
  const options: { rank: number; count?: number; maxlen?: number } = { rank: 1 };
  for (let at = 0; at < args.length; at += 2) {
    const [name, arg] = [optionOf(args[at]!), args[at + 1]];
    if (arg !== undefined && name === 'rank') options.rank = signedCountOf(arg);
    else if (arg !== undefined && (name === 'count' || name === 'maxlen')) {
      options[name] = countOf(arg, `ERR ${name.toUpperCase()} can't be negative`) || Infinity;
    } else throw new CommandError(SYNTAX_ERROR);
    if (options.rank === 0) throw new CommandError(ZERO_RANK);
  }
  const { rank, count, maxlen } = options;
  const skipped = Math.abs(rank) - 1;
  const matches = search(draft, value!, rank < 0 ? 'tail' : 'head', skipped + (count ?? 1), maxlen);
  const indexes = matches.slice(skipped).map(({ index }) => BigInt(index));
  return count === undefined ? (indexes[0] ?? null) : arrayOf(indexes);
};

export const LIST_COMMANDS: CommandSpecs = {
  llen: reading(0, (draft) => BigInt(draft.count('list'))),
  lindex: reading(1, (draft, [index]) =>
    draft.count('list') === 0 ? null : (range(draft, index!, index!).items[0] ?? null),
  ),
  lrange: reading(2, (draft, [first, last]) => range(draft, first!, last!)),
  lpos: reading({ atLeast: 1 }, positions),
  lpush: pushing('head'),
  rpush: pushing('tail'),
  lpushx: pushing('head', 'if it exists'),
  rpushx: pushing('tail', 'if it exists'),
  lpop: popping('lpop', 'head'),
  rpop: popping('rpop', 'tail'),
  ltrim: writing(2, trim),
  lrem: writing(2, removeEqual),
};
