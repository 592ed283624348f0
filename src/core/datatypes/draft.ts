/**
 * A typed key while the commands of one write read and change it. The state that it was made from
 * stays as it is. A method that throws a CommandError has changed nothing.
 */
import {
  datatypeOf,
  expiryOf,
  expiryOfStrings,
  fieldValueOf,
  pairsOf,
  sizeOf,
  stringOf,
} from './content.ts';
import type { Datatype, Size } from './content.ts';
import { incremented, withoutRuns } from './counter.ts';
import { FIELDS, MEMBERS, prefixOfHash } from './entry-bytes.ts';
import { integerIn, isInRange } from './integers.ts';
import {
  CommandError,
  FIELD_NO_INTEGER,
  NO_INTEGER,
  OVERFLOW,
  TOO_LARGE,
  WRONG_TYPE,
} from './results.ts';
import { REMOVED_FIELDS_MAX, SegmentedMap } from './segments/segmented-map.ts';
import type { EntryKind } from './segments/segmented-map.ts';
import { NO_ENTRIES, NO_FIELD, compareStamps, isLive } from './state.ts';
import type { Collection, Dotted, Field, Stamp, State, WriterId } from './state.ts';

export type DatatypeLimits = {
  /** Of a string, a member, or a field with its value. Without `large`, also of a whole key. */
  readonly valueBytesMax: number;
  /** Of a set, and fields of a map. */
  readonly membersMax: number;
  /** Once the results of one operation have this size, its other commands fail. */
  readonly resultBytesMax: number;
  /** Present where a set or map may have segments (RULES L1). */
  readonly large?: LargeLimits | undefined;
};

/** Each is a size of all the members, or fields and values, of one key together. */
type LargeLimits = {
  readonly bytesMax: number;
  /** A larger collection lies in segments. */
  readonly inlineBytesMax: number;
  /** A larger collection can be listed only in pages. */
  readonly replyBytesMax: number;
};

/** The write that will carry the outcome. */
export type Write = {
  readonly nowMs: number;
  /** 16 hex digits that no other write has. */
  readonly id: string;
  /**
   * A writer whose last write is in the state, or a new one. No other write may ever go on from
   * that same last write (RULES T4).
   */
  readonly writer: WriterId;
  /** Kept as the writer's `mark`. */
  readonly mark: string;
  readonly limits: DatatypeLimits;
  /** For a key that a change leaves without an expiry, unless its expiry was taken away. */
  readonly defaultTtlMs?: number | undefined;
};

/** About what a member or field takes in a state besides its name and value. */
const ENTRY_BYTES = 16;
/** Up to so many members or fields, HSCAN and SSCAN answer with one page. */
const ONE_PAGE_MAX = 10_000;
/** What it costs to decode an entry of a segment, and to rewrite or index a segment. */
const [ENTRY_STEPS, SEGMENT_STEPS] = [100, 10_000];

type OwnCollection<T> = Map<string, T> | SegmentedMap<T>;

type Mutable<T> = { -readonly [Name in keyof T]: T[Name] };

export class Draft {
  readonly #before: State;
  readonly #write: Write;
  #state: Mutable<State>;
  #hasDot = false;
  /** Copies of the state's maps, made at the first change. */
  #members: OwnCollection<readonly Dotted[]> | undefined;
  #fields: OwnCollection<Field> | undefined;
  /** Of the members or live fields; counted when first needed. */
  #size: Size | undefined;
  /** These two are found when first needed, and forgotten at each change. */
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

  /** Of a key that exists: ms since the epoch, or Infinity. */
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
    // The state is written again, since the first copy may not have reached its quorum.
    this.#changed();
    return 'applied';
  }

  /** Call after each operation. */
  applyDefaultTtl(): void {
    const { defaultTtlMs } = this.#write;
    if (defaultTtlMs === undefined || this.#state === this.#before) return;
    const isUnset = this.#state.expiries.length === 0 && this.expiresAt === Infinity;
    if (isUnset) this.expire(this.nowMs + defaultTtlMs);
  }

  /** The next state; the very same object if nothing has changed. */
  finish(): State {
    const state = this.#state;
    if (state === this.#before) return state;
    if (state.members !== NO_ENTRIES) state.members = this.#settled('set', MEMBERS, state.members);
    if (state.fields !== NO_ENTRIES) state.fields = this.#settled('map', FIELDS, state.fields);
    const { writer, mark } = this.#write;
    const last = state.writers.get(writer);
    if (last !== undefined || this.#hasDot) {
      state.writers = new Map(state.writers).set(writer, { seq: (last?.seq ?? 0) + 1, mark });
    }
    const { fields } = state;
    if (fields !== this.#before.fields && fields instanceof Map) {
      const removed = [...fields].filter(([, field]) => !isLive(field));
      for (const [name] of removed.slice(0, -REMOVED_FIELDS_MAX)) fields.delete(name);
    }
    return state;
  }

  /** Runs several changes, and takes them all back if `change` throws. */
  allOrNothing<T>(change: () => T): T {
    const [hasDot, size] = [this.#hasDot, this.#size];
    const state = this.#state === this.#before ? this.#state : { ...this.#state };
    const [members, fields] = [this.#members, this.#fields];
    this.#undo = [];
    try {
      return change();
    } catch (error) {
      for (const undo of this.#undo.toReversed()) undo();
      this.#datatype = this.#names = undefined;
      [this.#state, this.#members, this.#fields] = [state, members, fields];
      [this.#hasDot, this.#size] = [hasDot, size];
      throw error;
    } finally {
      this.#undo = undefined;
    }
  }

  /** Whether there was a key. Its expiry stays, for what is added elsewhere at the same time. */
  delete(): boolean {
    if (this.type === 'none') return false;
    this.clear();
    return true;
  }

  /** Removes all content, expired or not. */
  clear(): void {
    this.#keepOnly('none');
  }

  /** Whether there is a key. `at` is Infinity for "never"; a time that has come deletes the key. */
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

  checkStringLength(length: number): void {
    const { valueBytesMax } = this.limits;
    if (length <= valueBytesMax) return;
    throw new CommandError(`${TOO_LARGE} a string has at most ${valueBytesMax} bytes`);
  }

  /** Replaces a key of any type. `expiresAt` is Infinity for "never". */
  setString(value: Uint8Array, expiresAt: number | 'keep'): void {
    const { id, nowMs } = this.#write;
    this.checkStringLength(value.length);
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

  /** As byte strings, here and below. It is the same list until the key changes. */
  members(): readonly string[] {
    if (!this.#is('set')) return [];
    if (this.#names === undefined) this.#beginListing('set');
    return (this.#names ??= [...this.#state.members.keys()]);
  }

  memberCount(): number {
    return this.#is('set') ? this.#sizeOf('set').count : 0;
  }

  hasMember(member: string): boolean {
    return this.#is('set') && this.#state.members.get(member) !== undefined;
  }

  /** Returns how many were new. The others are added again, which beats a concurrent remove. */
  addMembers(members: readonly string[]): number {
    const added = [...new Set(members)].filter((member) => !this.hasMember(member));
    for (const { length } of added) this.#checkEntry('member', length);
    const bytes = added.reduce((sum, member) => sum + member.length, 0);
    this.#grow('set', added.length, bytes);
    const dots = [this.#dot()];
    for (const member of members) this.#put(this.#ownMembers(), member, dots);
    return added.length;
  }

  /** Returns how many there were. */
  removeMembers(members: readonly string[]): number {
    const held = [...new Set(members)].filter((member) => this.hasMember(member));
    if (held.length === 0) return 0;
    this.#grow('set', -held.length, -held.reduce((sum, member) => sum + member.length, 0));
    for (const member of held) this.#put(this.#ownMembers(), member, undefined);
    return held.length;
  }

  fieldNames(): readonly string[] {
    if (!this.#is('map')) return [];
    if (this.#names !== undefined) return this.#names;
    this.#beginListing('map');
    const { fields } = this.#state;
    if (fields instanceof SegmentedMap) return (this.#names = [...fields.keys()]);
    const names: string[] = [];
    fields.forEach((field, name) => isLive(field) && names.push(name));
    return (this.#names = names);
  }

  /** The names and values of all fields. */
  pairs(): ReturnType<typeof pairsOf> {
    if (!this.#is('map')) return [];
    this.#beginListing('map');
    return pairsOf(this.#state);
  }

  /** The names in the order of their hashes, from `hash` on; undefined if one page holds them all. */
  namesFrom(type: 'set' | 'map', hash: number): Iterable<string> | undefined {
    const entries = this.#entriesOf(type);
    if (!this.#is(type) || !(entries instanceof SegmentedMap)) return undefined;
    if (this.#sizeOf(type).count <= ONE_PAGE_MAX && !this.#exceedsReply(type)) return undefined;
    this.charge(SEGMENT_STEPS);
    return entries.keys(prefixOfHash(hash));
  }

  fieldCount(): number {
    return this.#is('map') ? this.#sizeOf('map').count : 0;
  }

  field(name: string): Uint8Array | undefined {
    return this.#is('map') ? fieldValueOf(this.#state.fields.get(name) ?? NO_FIELD) : undefined;
  }

  /** Returns how many were new. Of two values for one name, the second counts. */
  setFields(pairs: readonly (readonly [string, Uint8Array])[]): number {
    const fields = new Map(pairs);
    let [added, bytes] = [0, 0];
    for (const [name, value] of fields) {
      const before = this.field(name);
      this.#checkEntry('field', name.length + value.length);
      if (before === undefined) added += 1;
      bytes += value.length - (before?.length ?? -name.length);
    }
    this.#grow('map', added, bytes);
    for (const [name, value] of fields) {
      const values = [{ time: this.nowMs, value, ...this.#dot() }];
      this.#put(this.#ownFields(), name, { values, counter: this.#emptied(name).counter });
    }
    return added;
  }

  /** Returns how many there were. */
  removeFields(names: readonly string[]): number {
    const held = [...new Set(names)].filter((name) => this.field(name) !== undefined);
    if (held.length === 0) return 0;
    const bytes = held.reduce((sum, name) => sum + name.length + this.field(name)!.length, 0);
    this.#grow('map', -held.length, -bytes);
    for (const name of held) this.#removeField(name);
    return held.length;
  }

  /** Returns the new value. */
  incrementField(name: string, by: bigint): bigint {
    const before = this.field(name);
    const total = sumOf(before, by, FIELD_NO_INTEGER);
    this.#checkEntry('field', name.length);
    const bytes = total.toString().length - (before?.length ?? -name.length);
    this.#grow('map', before === undefined ? 1 : 0, bytes);
    const { values, counter } = this.#state.fields.get(name) ?? NO_FIELD;
    this.#put(this.#ownFields(), name, { values, counter: incremented(counter, by, this.#dot()) });
    return total;
  }

  /** Whether the key exists; throws if it has another type. */
  #is(wanted: Datatype): boolean {
    const { type } = this;
    if (type !== wanted && type !== 'none') throw new CommandError(WRONG_TYPE);
    return type === wanted;
  }

  /** Before any change to a key of `type`: what it hides must not show once it is empty. */
  #begin(type: Datatype): void {
    const isNew = this.type === 'none';
    this.#keepOnly(isNew ? 'none' : type);
    if (isNew) this.#changed().expiries = [];
  }

  /** Begins a change of the size, unless it grows past a limit. Merges may have made it larger. */
  #grow(type: 'set' | 'map', count: number, bytes: number): void {
    const [{ membersMax }, bytesMax] = [this.limits, this.#bytesMax];
    const size = this.#is(type) ? this.#sizeOf(type) : { count: 0, bytes: 0 };
    const after = { count: size.count + count, bytes: size.bytes + bytes };
    if ((count > 0 && after.count > membersMax) || (bytes > 0 && after.bytes > bytesMax)) {
      throw new CommandError(
        `${TOO_LARGE} a ${type} is one record, of at most ${membersMax} ` +
          `${type === 'set' ? 'members' : 'fields'} and ${bytesMax} bytes: ` +
          'keep more as the rows of a group',
      );
    }
    this.#begin(type);
    this.#size = after;
  }

  #sizeOf(type: 'set' | 'map'): Size {
    return (this.#size ??= sizeOf(this.#state, type));
  }

  /** No segment can be smaller than its largest entry. */
  #checkEntry(noun: 'member' | 'field', bytes: number): void {
    const { valueBytesMax, large } = this.limits;
    if (large === undefined || bytes <= valueBytesMax) return;
    throw new CommandError(`${TOO_LARGE} a ${noun} has at most ${valueBytesMax} bytes`);
  }

  get #bytesMax(): number {
    return this.limits.large?.bytesMax ?? this.limits.valueBytesMax;
  }

  #entriesOf(type: 'set' | 'map'): State['members'] | State['fields'] {
    return type === 'set' ? this.#state.members : this.#state.fields;
  }

  /** Merges can take a collection so far past its limit that no message would hold it. */
  #exceedsReply(type: 'set' | 'map'): boolean {
    return this.#sizeOf(type).bytes > (this.limits.large?.replyBytesMax ?? Infinity);
  }

  /** Call before all members or fields are listed. */
  #beginListing(type: 'set' | 'map'): void {
    const entries = this.#entriesOf(type);
    if (!(entries instanceof SegmentedMap)) return this.charge(entries.size);
    if (this.#exceedsReply(type)) {
      const scan = type === 'set' ? 'SSCAN' : 'HSCAN';
      throw new CommandError(`${TOO_LARGE} this ${type} does not fit one reply: use ${scan}`);
    }
    this.charge(ENTRY_STEPS * this.#sizeOf(type).count);
  }

  /** L1: the members or fields as this write stores them, in segments or in the state. */
  #settled<T>(type: 'set' | 'map', kind: EntryKind<T>, entries: Collection<T>): Collection<T> {
    const bytesMax = this.limits.large?.inlineBytesMax ?? Infinity;
    if (entries instanceof SegmentedMap) {
      const isSmall = inlineBytesOf(sizeOf(this.#state, type)) <= bytesMax / 2;
      return isSmall ? new Map(entries.entries()) : entries.sealed(this.#dot(), bytesMax);
    }
    if (this.type !== type || inlineBytesOf(this.#sizeOf(type)) <= bytesMax) return entries;
    return SegmentedMap.of(kind, entries).sealed(this.#dot(), bytesMax);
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
    if (type !== 'none') return;
    const { fields } = state;
    this.#size = undefined;
    if (fields instanceof SegmentedMap) state.fields = this.#fields = this.#removedRunsOf(fields);
    else {
      this.charge(fields.size);
      for (const [name, field] of fields) if (isLive(field)) this.#removeField(name);
    }
  }

  /** T3: what a large map has to remember once all its fields are deleted. */
  #removedRunsOf(fields: SegmentedMap<Field>): Map<string, Field> {
    const { writer } = this.#write;
    const removed = new Map<string, Field>();
    if ([...this.#state.writers.keys()].every((each) => each === writer)) return removed;
    for (const [name, field] of fields.entries('counting')) {
      this.charge(ENTRY_STEPS);
      const counter = withoutRuns(field.counter, writer);
      if (counter.removed.length > 0) removed.set(name, { values: [], counter });
      if (removed.size === REMOVED_FIELDS_MAX) break;
    }
    return removed;
  }

  #removeField(name: string): void {
    const field = this.#emptied(name);
    this.#put(this.#ownFields(), name, field.counter.removed.length > 0 ? field : undefined);
  }

  #emptied(name: string): Field {
    const { counter } = this.#state.fields.get(name) ?? NO_FIELD;
    return { values: [], counter: withoutRuns(counter, this.#write.writer) };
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

/** The state after a delete by nobody, which leaves the writers as they are. */
export const withoutContent = (state: State): State => {
  const limits = { valueBytesMax: 0, membersMax: 0, resultBytesMax: 0 };
  const draft = new Draft(state, { nowMs: 0, id: '', writer: '', mark: '', limits });
  draft.clear();
  return draft.finish();
};

const inlineBytesOf = ({ count, bytes }: Size): number => bytes + ENTRY_BYTES * count;

const copyOf = <T>(entries: Collection<T>): OwnCollection<T> =>
  entries instanceof SegmentedMap ? entries.copy() : new Map(entries);

const setOrDelete = <T>(entries: OwnCollection<T>, name: string, entry: T | undefined): void => {
  if (entry === undefined) entries.delete(name);
  else entries.set(name, entry);
};

const sumOf = (before: Uint8Array | undefined, by: bigint, noInteger: string): bigint => {
  const value = before === undefined ? 0n : integerIn(before);
  if (value === undefined) throw new CommandError(noInteger);
  if (!isInRange(value + by)) throw new CommandError(OVERFLOW);
  return value + by;
};
