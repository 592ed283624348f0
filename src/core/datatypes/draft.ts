/**
 * The mutable working copy of a typed key, which the commands of one write read and change. The
 * original state is never modified. A method that throws a CommandError has changed nothing.
 */
import { ENTRY_STEPS, eachOf, settled } from '../base/slices.ts';
import type { Slices } from '../base/slices.ts';
import {
  datatypeOf,
  entriesOf,
  expiryOf,
  expiryOfStrings,
  fieldValueOf,
  sizeOf,
  stringOf,
} from './content.ts';
import type { CollectionType, Datatype, Size } from './content.ts';
import { incremented, removedField, withoutRuns } from './counter.ts';
import { FIELDS, MEMBERS, prefixOfHash } from './entry-bytes.ts';
import { sumOf } from './integers.ts';
import { checkEntry, checkGrowth, checkReply, checkString, fitsReply } from './limits.ts';
import type { DatatypeLimits } from './limits.ts';
import { EMPTY_LIST } from './list.ts';
import type { List } from './list.ts';
import { REMOVED_NAME_BYTES_MAX, RemovedFields } from './removed-fields.ts';
import { CommandError, FIELD_NO_INTEGER, NO_INTEGER, WRONG_TYPE } from './results.ts';
import { REMOVED_FIELDS_MAX, SegmentedMap, setOrDelete } from './segments/segmented-map.ts';
import { EMPTY_SORTED_SET, SortedSet } from './sorted-set.ts';
import { NO_ENTRIES, NO_FIELD, compareStamps, isLive, setLastWrite } from './state.ts';
import type { Collection, Dotted, Field, Stamp, State, WriterId } from './state.ts';
import { inlineBytesOf, prepared, storedForm } from './stored-form.ts';
import type { StoredFormTerms } from './stored-form.ts';

/** The write that will carry the outcome. */
export type Write = {
  readonly nowMs: number;
  /** 16 hex digits that no other write has. */
  readonly id: string;
  /**
   * A writer whose last write is in the state, or a new writer. No other write may ever continue
   * from that same last write (RULES T4).
   */
  readonly writer: WriterId;
  /** Kept as the writer's `mark`. */
  readonly mark: string;
  readonly limits: DatatypeLimits;
  /** The TTL for a key that a change leaves without an expiry, unless its expiry was removed. */
  readonly defaultTtlMs?: number | undefined;
  /** Whether the key's record has expired content or a plain value, which its state may lack (T5). */
  readonly mayHideContent?: boolean;
};

/** A scan returns up to this many members or fields in a single page. */
const ONE_PAGE_MAX = 10_000;
/** What it costs to rewrite or index a segment. */
export const SEGMENT_STEPS = 10_000;
const NO_SIZE: Size = { count: 0, bytes: 0 };

type OwnCollection<T> = Map<string, T> | SegmentedMap<T>;

/** A collection that was deleted whole, and how many bytes of its names may be remembered (T3). */
type Deleted = { readonly entries: SegmentedMap<Field>; readonly nameBytesMax: number };

type Mutable<T> = { -readonly [Name in keyof T]: T[Name] };

export class Draft {
  /** Set once nothing is left of the key's earlier content, if the environment tracks that. */
  isFresh = false;
  readonly #before: State;
  readonly #write: Write;
  #state: Mutable<State>;
  #hasDot = false;
  /** Copies of the state's maps, made at the first change. */
  #members: OwnCollection<readonly Dotted[]> | undefined;
  #fields: OwnCollection<Field> | undefined;
  /**
   * Deleted collections, whose removed runs `finish` collects in slices. No command of this write
   * depends on that result.
   */
  #deletedFields: Deleted | undefined;
  #deletedScores: Deleted | undefined;
  /** The size of the members or live fields, computed when first needed. */
  #size: Size | undefined;
  /** These two are computed when first needed, and reset by each change. */
  #datatype: Datatype | undefined;
  #names: readonly string[] | undefined;
  /** Within `allOrNothing`, how to take back each change of a member or field. */
  #undo: (() => void)[] | undefined;
  #steps = 0;
  #stamp: Stamp | undefined;

  constructor(state: State, write: Write) {
    this.#before = state;
    this.#state = state;
    this.#write = write;
  }

  /** The state that it was made from. */
  get before(): State {
    return this.#before;
  }

  get isChanged(): boolean {
    return this.#state !== this.#before;
  }

  get nowMs(): number {
    return this.#write.nowMs;
  }

  get limits(): DatatypeLimits {
    return this.#write.limits;
  }

  /** `none` if the key is absent or has expired. */
  get type(): Datatype {
    return expiryOf(this.#state) <= this.nowMs
      ? 'none'
      : (this.#datatype ??= datatypeOf(this.#state));
  }

  /** When an existing key expires, in ms since the epoch, or Infinity. */
  get expiresAt(): number {
    return expiryOf(this.#state);
  }

  /** Counts work that grows with the key. A step is about the time to look at one byte or name. */
  charge(steps: number): void {
    this.#steps += steps;
  }

  /** Returns the steps that were charged since the last call. */
  takeSteps(): number {
    const steps = this.#steps;
    this.#steps = 0;
    return steps;
  }

  /** Call before each operation, with the stamp that its sender chose, if any (RULES T7). */
  useStamp(stamp: Stamp | undefined): 'new' | 'applied' | 'overtaken' {
    this.#stamp = stamp;
    if (stamp === undefined || compareStamps(stamp, this.#latestStamp()) > 0) return 'new';
    const { floor, strings } = this.#state;
    if (floor.id !== stamp.id && strings.every((it) => it.stamp.id !== stamp.id))
      return 'overtaken';
    // The state is written again, since the first attempt may not have reached its quorum.
    this.#changed();
    return 'applied';
  }

  /** Call after each operation. */
  applyDefaultTtl(): void {
    if (this.#awaitsDefaultTtl) this.expire(this.nowMs + this.#write.defaultTtlMs!);
  }

  /** Whether the key exists, and neither has an expiry nor is about to get the default. */
  get isPermanent(): boolean {
    return this.type !== 'none' && this.expiresAt === Infinity && !this.#awaitsDefaultTtl;
  }

  get #awaitsDefaultTtl(): boolean {
    if (this.#write.defaultTtlMs === undefined || !this.isChanged) return false;
    return this.#state.expiries.length === 0 && this.expiresAt === Infinity;
  }

  /** Does in slices what the next command would otherwise do at once. */
  prepare(): Slices<void> {
    return prepared(this.#state);
  }

  /** Loads in slices the segments that `names` would load at once, if they are mostly runs. */
  *load(type: CollectionType): Slices<void> {
    const entries = entriesOf(this.#state, type);
    if (this.#is(type) && entries instanceof SegmentedMap && entries.isMostlyRuns)
      yield* entries.held();
  }

  /** The next state; the very same object if nothing has changed. */
  *finish(): Slices<State> {
    const state = this.#state;
    if (state === this.#before) return state;
    if (this.#deletedFields) yield* this.#remember(this.#deletedFields, this.#ownFields());
    if (this.#deletedScores) {
      const { scores, ranking } = state.sorted ?? EMPTY_SORTED_SET;
      state.sorted = new SortedSet(scores.copy(), ranking);
      yield* this.#remember(this.#deletedScores, state.sorted.scores);
    }
    const { members, fields: unsettled, sorted, list } = state;
    const dotOf = (): Dotted => this.#dot();
    const termsOf = (type: CollectionType): StoredFormTerms => ({
      dotOf,
      inlineBytesMax: this.#inlineBytesMax,
      size: () => (this.type === type ? this.#sizeOf(type) : undefined),
    });
    if (members !== NO_ENTRIES) state.members = yield* storedForm(MEMBERS, members, termsOf('set'));
    if (unsettled !== NO_ENTRIES)
      state.fields = yield* storedForm(FIELDS, unsettled, termsOf('map'));
    if (sorted !== undefined) state.sorted = yield* sorted.settled(dotOf, this.#inlineBytesMax);
    if (list !== undefined) state.list = yield* list.settled(dotOf, this.#inlineBytesMax);
    const { writer, mark } = this.#write;
    const last = state.writers.get(writer);
    if (last !== undefined || this.#hasDot) {
      state.writers = setLastWrite(new Map(state.writers), writer, {
        seq: (last?.seq ?? 0) + 1,
        mark,
      });
    }
    const { fields } = state;
    if (fields !== this.#before.fields && fields instanceof Map) {
      const removed = [...fields].filter(([, field]) => !isLive(field));
      const isDeleted = removed.length === fields.size && this.#deletedFields === undefined;
      for (const [name] of removed.slice(0, -REMOVED_FIELDS_MAX)) fields.delete(name);
      if (isDeleted) yield* this.#removeEach([...fields.keys()], fields);
    }
    return state;
  }

  /** Runs several changes, and takes them all back if `change` throws. */
  allOrNothing<T>(change: () => T): T {
    const [hasDot, size] = [this.#hasDot, this.#size];
    const state = this.#state === this.#before ? this.#state : { ...this.#state };
    const [members, fields] = [this.#members, this.#fields];
    const deleted = [this.#deletedFields, this.#deletedScores];
    this.#undo = [];
    try {
      return change();
    } catch (error) {
      for (const undo of this.#undo.toReversed()) undo();
      this.#datatype = this.#names = undefined;
      [this.#state, this.#members, this.#fields] = [state, members, fields];
      [this.#hasDot, this.#size] = [hasDot, size];
      [this.#deletedFields, this.#deletedScores] = deleted;
      throw error;
    } finally {
      this.#undo = undefined;
    }
  }

  /**
   * Deletes the key, and returns whether it existed. The expiry is kept, for content that is added
   * concurrently elsewhere. An expired key is removed too, or a renewal that this replica has
   * missed would restore it. So is a plain value that a later sibling hides, since a get still
   * shows it.
   */
  delete(): boolean {
    if (this.type !== 'none') {
      this.clear();
      return true;
    }
    const isInRecord = this.#state === this.#before && this.#write.mayHideContent === true;
    if (isInRecord || datatypeOf(this.#state) !== 'none') this.removeExpired();
    return false;
  }

  /**
   * Removes the content and the expiry. If the expiry stayed, it would hide a key that has since
   * been recreated elsewhere.
   */
  removeExpired(): void {
    this.clear();
    this.#changed().expiries = [];
  }

  /** Removes all content, expired or not. */
  clear(): void {
    this.#keepOnly('none');
  }

  /**
   * Sets the expiry, and returns whether the key exists. `at` is Infinity for "never", and a time
   * that has passed deletes the key.
   */
  expire(at: number): boolean {
    if (at <= this.nowMs) return this.delete();
    if (this.type === 'none') return false;
    const over = this.#latestStamp();
    this.#changed().expiries = [{ at, over, ...this.#dot() }];
    return true;
  }

  /** A counter's value is its decimal text. */
  string(): Uint8Array | undefined {
    return this.#is('string') ? stringOf(this.#state) : undefined;
  }

  /** Replaces a key of any type. `expiresAt` is Infinity for "never". */
  setString(value: Uint8Array, expiresAt: number | 'keep'): void {
    const { id, nowMs } = this.#write;
    checkString(this.limits, value.length);
    const isKept = expiresAt === 'keep' && this.type !== 'none';
    const own = isKept ? expiryOfStrings(this.#state) : expiresAt === 'keep' ? Infinity : expiresAt;
    this.#keepOnly('none');
    const state = this.#changed();
    const { time, count } = state.floor;
    const stamp = time < nowMs ? { time: nowMs, count: 0, id } : { time, count: count + 1, id };
    state.strings = [{ stamp: this.#stamp ?? stamp, value, expiresAt: own }];
    if (!isKept) state.expiries = [];
  }

  /** Returns the new value. */
  increment(by: bigint): bigint {
    const total = sumOf(this.string(), by, NO_INTEGER);
    this.#begin('string');
    const state = this.#changed();
    state.counter = incremented(state.counter, by, this.#dot());
    return total;
  }

  count(type: CollectionType): number {
    return this.#is(type) ? this.#sizeOf(type).count : 0;
  }

  /** About how large the content is, without the metadata of merges. */
  contentBytes(): number | undefined {
    const { type } = this;
    if (type === 'none') return undefined;
    return type === 'string' ? this.string()!.length : inlineBytesOf(this.#sizeOf(type));
  }

  /** Names are byte strings, here and below. The same array is returned until the key changes. */
  names(type: CollectionType): readonly string[] {
    if (!this.#is(type)) return [];
    if (this.#names !== undefined) return this.#names;
    this.#beginListing(type);
    const { fields } = this.#state;
    const names = [...entriesOf(this.#state, type).keys()];
    const hasRemoved = type === 'map' && !(fields instanceof SegmentedMap);
    return (this.#names = hasRemoved ? names.filter((name) => isLive(fields.get(name)!)) : names);
  }

  /** The members or fields, if they lie in segments. It checks that one reply can hold them. */
  segmented<T>(type: 'set' | 'map'): SegmentedMap<T> | undefined {
    const entries = entriesOf(this.#state, type);
    if (!this.#is(type) || !(entries instanceof SegmentedMap)) return undefined;
    this.#beginListing(type);
    return entries as SegmentedMap<T>;
  }

  /**
   * Returns the name at `index`, or a random one if `index` is a random number generator. A large
   * collection is not listed for this.
   */
  nameAt(type: CollectionType, index: number | ((bound: number) => number)): string {
    const entries = entriesOf(this.#state, type);
    const isDrawn = typeof index !== 'number';
    if (!(entries instanceof SegmentedMap))
      return this.names(type)[isDrawn ? index(this.count(type)) : index]!;
    this.charge(ENTRY_STEPS + entries.rangeCount);
    return isDrawn ? entries.anyName(index) : entries.slice(index, index + 1)[0]![0];
  }

  hasMember(member: string): boolean {
    return this.#is('set') && this.#state.members.get(member) !== undefined;
  }

  /** Returns how many were new. The others are added again, which beats a concurrent remove. */
  *addMembers(members: readonly string[]): Slices<number> {
    const added = new Set<string>();
    let bytes = 0;
    yield* eachOf(members, (member) => {
      if (added.has(member) || this.hasMember(member)) return;
      checkEntry(this.limits, 'set', member.length);
      added.add(member);
      bytes += member.length;
    });
    this.#grow('set', added.size, bytes);
    const dots = [this.#dot()];
    yield* eachOf(members, (member) => this.#put(this.#ownMembers(), member, dots));
    return added.size;
  }

  /** Returns how many there were. */
  *removeMembers(members: readonly string[]): Slices<number> {
    const held = new Set<string>();
    let bytes = 0;
    yield* eachOf(members, (member) => {
      if (held.has(member) || !this.hasMember(member)) return;
      held.add(member);
      bytes += member.length;
    });
    if (held.size === 0) return 0;
    this.#grow('set', -held.size, -bytes);
    yield* eachOf(held, (member) => this.#put(this.#ownMembers(), member, undefined));
    return held.size;
  }

  /** The names in the order of their hashes, from `hash` on; undefined if one page holds them all. */
  namesFrom(type: CollectionType, hash: number): Iterable<string> | undefined {
    const entries = entriesOf(this.#state, type);
    if (!this.#is(type) || !(entries instanceof SegmentedMap)) return undefined;
    const { count, bytes } = this.#sizeOf(type);
    if (count <= ONE_PAGE_MAX && fitsReply(this.limits, bytes)) return undefined;
    this.charge(SEGMENT_STEPS);
    return entries.keys(prefixOfHash(hash));
  }

  field(name: string): Uint8Array | undefined {
    return this.#is('map') ? fieldValueOf(this.#state.fields.get(name) ?? NO_FIELD) : undefined;
  }

  /** Returns how many were new. */
  *setFields(fields: ReadonlyMap<string, Uint8Array>): Slices<number> {
    let [added, bytes] = [0, 0];
    yield* eachOf(fields, ([name, value]) => {
      const before = this.field(name);
      checkEntry(this.limits, 'map', name.length + value.length);
      if (before === undefined) added += 1;
      bytes += value.length - (before?.length ?? -name.length);
    });
    this.#grow('map', added, bytes);
    yield* eachOf(fields, ([name, value]) => {
      const values = [{ time: this.nowMs, value, ...this.#dot() }];
      const before = this.#state.fields.get(name) ?? NO_FIELD;
      const counter = withoutRuns(before.counter, this.#write.writer);
      this.#put(this.#ownFields(), name, { values, counter });
    });
    return added;
  }

  /** Returns how many there were. */
  *removeFields(names: readonly string[]): Slices<number> {
    const held = new Set<string>();
    let bytes = 0;
    yield* eachOf(names, (name) => {
      const value = held.has(name) ? undefined : this.field(name);
      if (value === undefined) return;
      held.add(name);
      bytes += name.length + value.length;
    });
    if (held.size === 0) return 0;
    this.#grow('map', -held.size, -bytes);
    const { fields } = this.#state;
    if (this.#size!.count === 0 && fields instanceof SegmentedMap)
      this.#deleteFields(fields, Infinity);
    else yield* this.#removeEach([...held], this.#ownFields());
    return held.size;
  }

  /** Returns the new value. */
  incrementField(name: string, by: bigint): bigint {
    const before = this.field(name);
    const total = sumOf(before, by, FIELD_NO_INTEGER);
    checkEntry(this.limits, 'map', name.length);
    const bytes = total.toString().length - (before?.length ?? -name.length);
    this.#grow('map', before === undefined ? 1 : 0, bytes);
    const { values, counter } = this.#state.fields.get(name) ?? NO_FIELD;
    this.#put(this.#ownFields(), name, { values, counter: incremented(counter, by, this.#dot()) });
    return total;
  }

  sortedSet(): SortedSet {
    return this.#is('sorted-set') ? this.#state.sorted! : EMPTY_SORTED_SET;
  }

  *changeSortedSet(change: (sorted: SortedSet, dot: Dotted) => Slices<SortedSet>): Slices<void> {
    const before = this.#is('sorted-set') ? this.#state.sorted : this.#clearedSortedSet();
    const sorted = yield* change(before ?? EMPTY_SORTED_SET, this.#dot());
    this.#resizeTo('sorted-set', sorted.scores);
    this.#changed().sorted = sorted;
    if (sorted.size === 0) this.clear();
  }

  list(): List {
    return this.#is('list') ? this.#state.list! : EMPTY_LIST;
  }

  *changeList(change: (list: List, dot: Dotted) => List | Slices<List>): Slices<void> {
    const list = yield* settled(change(this.list(), this.#dot()));
    this.#resizeTo('list', list.elements);
    this.#changed().list = list;
  }

  /** Whether the key exists; throws if it has another type. */
  #is(wanted: Datatype): boolean {
    const { type } = this;
    if (type !== wanted && type !== 'none') throw new CommandError(WRONG_TYPE);
    return type === wanted;
  }

  /**
   * Call before any change to a key of `type`. Removes hidden content, which must not reappear once
   * the key is empty.
   */
  #begin(type: Datatype): void {
    if (this.type === 'none') this.removeExpired();
    else this.#keepOnly(type);
  }

  /** Starts a change of the collection's size. Throws if it would grow past a limit. */
  #grow(type: CollectionType, count: number, bytes: number): void {
    const size = this.#is(type) ? this.#sizeOf(type) : NO_SIZE;
    const after = { count: size.count + count, bytes: size.bytes + bytes };
    checkGrowth(this.limits, type, size, after);
    this.#begin(type);
    this.#size = after;
  }

  /** As `grow`, for a change that has rewritten a segment of `entries`. */
  #resizeTo(type: CollectionType, entries: SegmentedMap<unknown>): void {
    const { count, bytes } = this.#is(type) ? this.#sizeOf(type) : NO_SIZE;
    const added = entries.total('count') - count;
    this.charge(ENTRY_STEPS * Math.abs(added) + Math.min(SEGMENT_STEPS, count));
    this.#grow(type, added, entries.total('bytes') - bytes);
  }

  #sizeOf(type: CollectionType): Size {
    return (this.#size ??= sizeOf(this.#state, type));
  }

  /** Call before all members or fields are listed. */
  #beginListing(type: CollectionType): void {
    const entries = entriesOf(this.#state, type);
    if (!(entries instanceof SegmentedMap)) return this.charge(entries.size);
    const { count, bytes } = this.#sizeOf(type);
    checkReply(this.limits, type, bytes);
    this.charge(ENTRY_STEPS * count);
  }

  get #inlineBytesMax(): number {
    return this.limits.large?.inlineBytesMax ?? Infinity;
  }

  /** Removes all content of the other types. */
  #keepOnly(type: Datatype): void {
    const state = this.#changed();
    if (type !== 'string') {
      state.floor = this.#latestStamp();
      state.strings = [];
      state.counter = withoutRuns(state.counter, this.#write.writer);
    }
    if (type !== 'set') [state.members, this.#members] = [NO_ENTRIES, undefined];
    if (type !== 'sorted-set' && state.sorted !== this.#clearedSortedSet()) {
      this.#deletedScores ??= this.#deleted(state.sorted!.scores, REMOVED_NAME_BYTES_MAX);
      state.sorted = undefined;
    }
    if (type !== 'list') state.list = undefined;
    if (type !== 'none') return;
    const { fields } = state;
    this.#size = undefined;
    if (fields instanceof SegmentedMap) this.#deleteFields(fields, REMOVED_NAME_BYTES_MAX);
    else {
      this.charge(fields.size);
      for (const [name, field] of fields) if (isLive(field)) this.#removeField(name);
    }
  }

  /** Returns the sorted set if a delete can keep it, because it is small and has no members. */
  #clearedSortedSet(): SortedSet | undefined {
    const { sorted } = this.#state;
    if (sorted === undefined) return undefined;
    const { scores } = sorted;
    const isCleared = !scores.hasLive && scores.total('length') <= 2 * REMOVED_NAME_BYTES_MAX;
    return isCleared ? sorted : undefined;
  }

  #deleteFields(fields: SegmentedMap<Field>, nameBytesMax: number): void {
    this.#deletedFields ??= this.#deleted(fields, nameBytesMax);
    this.#changed().fields = this.#fields = new Map();
  }

  /** Undefined if there is no other writer, and so nothing to remember. */
  #deleted(entries: SegmentedMap<Field>, nameBytesMax: number): Deleted | undefined {
    const { writers } = this.#state;
    if (writers.size === Number(writers.has(this.#write.writer))) return undefined;
    this.charge(ENTRY_STEPS * entries.total('counting'));
    return { entries, nameBytesMax };
  }

  /** T3: adds the removed runs of a deleted collection to what this write has put in its place. */
  *#remember({ entries, nameBytesMax }: Deleted, into: OwnCollection<Field>): Slices<void> {
    const left = new RemovedFields(this.#state, this.#write.writer);
    yield* left.addAll(entries, nameBytesMax);
    yield* eachOf(left.names(), (name) => {
      const removed = left.get(name)?.counter.removed;
      const { values, counter } = into.get(name) ?? NO_FIELD;
      if (removed) into.set(name, { values, counter: { runs: counter.runs, removed } });
    });
  }

  /**
   * Removes fields in groups of `REMOVED_FIELDS_MAX`. Each group has one limit on remembered runs.
   */
  *#removeEach(names: readonly string[], fields: OwnCollection<Field>): Slices<void> {
    for (let from = 0; from < names.length; from += REMOVED_FIELDS_MAX) {
      const some = names.slice(from, from + REMOVED_FIELDS_MAX);
      const left = new RemovedFields(this.#state, this.#write.writer);
      yield* eachOf(some, (name) => left.add(name, fields.get(name)!));
      yield* eachOf(some, (name) => this.#put(fields, name, left.get(name)));
    }
  }

  #removeField(name: string): void {
    const removed = removedField(this.#state.fields.get(name)!, this.#write.writer);
    this.#put(this.#ownFields(), name, removed);
  }

  #latestStamp(): Stamp {
    return this.#state.strings.at(-1)?.stamp ?? this.#state.floor;
  }

  #dot(): Dotted {
    const { writer } = this.#write;
    this.#hasDot = true;
    return { writer, seq: (this.#before.writers.get(writer)?.seq ?? 0) + 1 };
  }

  /** Sets a member or field, or removes it if `entry` is undefined. */
  #put<T>(entries: OwnCollection<T>, name: string, entry: T | undefined): void {
    const before = this.#undo && entries.get(name);
    this.#undo?.push(() => setOrDelete(entries, name, before));
    this.#changed();
    setOrDelete(entries, name, entry);
  }

  #changed(): Mutable<State> {
    this.#datatype = this.#names = undefined;
    if (this.#state === this.#before) this.#state = { ...this.#before };
    return this.#state;
  }

  #ownMembers(): OwnCollection<readonly Dotted[]> {
    return (this.#members ??= this.#changed().members = copyOf(this.#state.members));
  }

  #ownFields(): OwnCollection<Field> {
    return (this.#fields ??= this.#changed().fields = copyOf(this.#state.fields));
  }
}

const copyOf = <T>(entries: Collection<T>): OwnCollection<T> =>
  entries instanceof SegmentedMap ? entries.copy() : new Map(entries);
