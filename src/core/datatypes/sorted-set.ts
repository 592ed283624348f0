/**
 * A sorted set (RULES T8, L5): its members by name, which merge as the fields of a map do, and an
 * index of them by score. It never changes. Any method may throw MissingSegment.
 */
import { byteString, bytesOfString } from '../base/ids.ts';
import { baseOf, incremented, incrementsOf, removedField, withoutRuns } from './counter.ts';
import { RANKING, SCORES } from './entry-bytes.ts';
import { FLOAT_BYTES, exactOf, floatOfSortable, roundedOf, sortableOf } from './float-bits.ts';
import { changesBetween, distanceBetween } from './segments/difference.ts';
import type { Change } from './segments/difference.ts';
import { SegmentedMap } from './segments/segmented-map.ts';
import { NO_FIELD, isLive } from './state.ts';
import type { Dotted, Field } from './state.ts';

export type Scored = readonly [member: string, score: number];

type Scores = SegmentedMap<Field>;
type Ranking = SegmentedMap<true>;

export class SortedSet {
  readonly scores: Scores;
  #ranking: Ranking | (() => Ranking);

  constructor(scores: Scores, ranking: Ranking | (() => Ranking)) {
    this.scores = scores;
    this.#ranking = ranking;
  }

  /** `removed` are the entries that are kept for their removed runs (T3). */
  static withoutMembers(removed: Iterable<readonly [string, Field]>): SortedSet {
    return new SortedSet(SegmentedMap.of(SCORES, removed), SegmentedMap.of(RANKING, []));
  }

  /** Rankings are not merged: that of the closer side is corrected, when it is first needed. */
  static merged(
    a = EMPTY_SORTED_SET,
    b = EMPTY_SORTED_SET,
    merge: (a: Scores, b: Scores) => Scores,
  ): SortedSet {
    const scores = merge(a.scores, b.scores);
    return new SortedSet(scores, () => {
      const closer = distanceBetween(a.scores, scores) <= distanceBetween(b.scores, scores) ? a : b;
      return corrected(closer.ranking, changesBetween(closer.scores, scores));
    });
  }

  get ranking(): Ranking {
    if (typeof this.#ranking === 'function') this.#ranking = this.#ranking();
    return this.#ranking;
  }

  get size(): number {
    return this.scores.total('count');
  }

  scoreOf(member: string): number | undefined {
    return scoreOf(this.scores.get(member));
  }

  /** How many members sort before one with this score and name. */
  countBelow(score: number, member = ''): number {
    return this.ranking.rankOf(sortableOf(score) + member);
  }

  /** How many members have at most this score. */
  countUpTo(score: number): number {
    return this.ranking.rankOf(afterPrefix(sortableOf(score)));
  }

  /** From rank `from` up to `to`. */
  slice(from: number, to: number): Scored[] {
    return this.ranking
      .slice(from, to)
      .map(([key]) => [key.slice(FLOAT_BYTES), floatOfSortable(key)]);
  }

  withScores(scores: ReadonlyMap<string, number>, dot: Dotted, time: number): SortedSet {
    return this.#changed([...scores.keys()], (field, member) => ({
      values: [{ time, value: bytesOfString(sortableOf(scores.get(member)!)), ...dot }],
      counter: withoutRuns(field.counter, dot.writer),
    }));
  }

  /** With the increment that takes `member` to `score`. Its scores before and after are finite. */
  incrementedTo(member: string, score: number, dot: Dotted): SortedSet {
    return this.#changed([member], (field) => ({
      values: field.values,
      counter: incremented(field.counter, exactOf(score) - exactScoreOf(field), dot),
    }));
  }

  without(members: readonly string[], { writer }: Dotted): SortedSet {
    return this.#changed(members, (field) => removedField(field, writer));
  }

  /** As a write stores it; undefined if it has no entries. */
  settled(dotOf: () => Dotted, inlineBytesMax: number): SortedSet | undefined {
    if (this.scores.total('length') === 0) return undefined;
    return new SortedSet(
      this.scores.settled(dotOf, inlineBytesMax),
      this.ranking.settled(dotOf, inlineBytesMax),
    );
  }

  #changed(
    members: readonly string[],
    change: (field: Field, member: string) => Field | undefined,
  ): SortedSet {
    const scores = this.scores.copy();
    const changes = members.map((member): Change<Field> => {
      const before = scores.get(member);
      const after = change(before ?? NO_FIELD, member);
      if (after === undefined) scores.delete(member);
      else scores.set(member, after);
      return [member, before, after];
    });
    return new SortedSet(scores, corrected(this.ranking, changes));
  }
}

export const EMPTY_SORTED_SET: SortedSet = SortedSet.withoutMembers([]);

const corrected = (before: Ranking, changes: Iterable<Change<Field>>): Ranking => {
  const ranking = before.copy();
  for (const [member, ...fields] of changes) {
    const [old, score] = fields.map(scoreOf);
    if (old === score) continue;
    if (old !== undefined) ranking.delete(sortableOf(old) + member);
    if (score !== undefined) ranking.set(sortableOf(score) + member, true);
  }
  return ranking;
};

const baseScoreOf = (field: Field): number => {
  const base = baseOf(field);
  return base === undefined ? 0 : floatOfSortable(byteString(base));
};

const exactScoreOf = (field: Field): bigint =>
  exactOf(baseScoreOf(field)) + incrementsOf(field.counter);

const scoreOf = (field: Field | undefined): number | undefined => {
  if (field === undefined || !isLive(field)) return undefined;
  const base = baseScoreOf(field);
  const isCounted = field.counter.runs.length > 0 && Number.isFinite(base);
  return isCounted ? roundedOf(exactScoreOf(field)) : base;
};

/** The least byte string above all that begin with `prefix`. */
const afterPrefix = (prefix: string): string => {
  const kept = prefix.replace(/\xff+$/, '');
  return kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1);
};
