/**
 * Judges typed keys by what their clients were told (RULES T). Every change adds an item that no
 * other change adds, and all operations but some SETs read the key first. So a value tells which
 * changes it holds, and a reply tells which of them a remove saw.
 */
import type { NodeId } from '../../core/base/ids.ts';
import { demand } from '../runtime/invariants.ts';
import type { Invariant } from '../runtime/invariants.ts';
import type { History } from '../world/history.ts';

export type Change = {
  /** Its place among the changes of its key, which also names the item that it adds. */
  readonly id: number;
  /**
   * `add`: an increment, or a member or field of its own and the shared one; `remove`: of the shared
   * one; `set`: a string, which is the base of a counter; `touch`: an expiry beyond the run.
   */
  readonly kind: 'add' | 'remove' | 'set' | 'delete' | 'expire' | 'touch';
  /** A plain put or delete, which does not tell what it saw. */
  readonly isPlain: boolean;
  /** Wall clock, ms. */
  readonly expiresAt: number;
  readonly startedMs: number;
  endedMs: number;
  /** If it has not begun by this time, it never will (RULES A17). */
  beginByMs: number;
  outcome: 'open' | 'applied' | 'refused' | 'unknown';
  /** As many as disks had it when it was acknowledged. */
  durable: readonly NodeId[];
  saw: View | undefined;
  /** The plain delete whose request this one repeats. */
  readonly copyOf?: Change | undefined;
  /** A plain delete that was applied to the state on which this change was built. */
  builtOn?: Change;
};

/** The value of a key, in terms of its changes. */
export type View = {
  /** The `add` changes that it holds, once for each time that it holds them. */
  readonly added: readonly number[];
  /** The `set` change whose string it holds. */
  readonly base?: number | undefined;
  /** Whether it has the shared member; for a field, the `add` change whose value it has. */
  readonly shared?: boolean | number | undefined;
  /** Whether the order of `added` is that of a list. */
  readonly isOrdered?: true;
};

export type TypedKey = { readonly name: string; readonly changes: Change[] };

export type Ending = {
  readonly history: History;
  /** The wall time at which the run began; undefined if a fault has moved a clock. */
  readonly epochMs: number | undefined;
  /** Whether a wall clock may have been set back while its machine slept, which hides that sleep. */
  readonly mayHideSleep: boolean;
  /** Whether the key has had more runs than a delete remembers (RULES T3). */
  readonly mayForgetRuns?: boolean;
  /** Whether the key has had more actors than a version vector keeps (RULES A6, T12). */
  readonly mayBeTruncated?: boolean;
  /** The wall time of the final read. */
  readonly nowMs: number;
};

/** Clocks are read in whole milliseconds, and nodes estimate each other's. */
const SLACK_MS = 500;

/** Holds for any read at any time. Throws InvariantBroken. */
export const checkView = ({ name, changes }: TypedKey, view: View): void => {
  const { added, base } = view;
  const twice = added.find((id, at) => added.indexOf(id) !== at);
  demand(twice === undefined, 'no change counts twice', name, () => `#${twice} is there twice`);
  const stranger =
    added.find((id) => changes[id]?.kind !== 'add') ??
    (base === undefined || changes[base]?.kind === 'set' ? undefined : base);
  demand(stranger === undefined, 'no invention', name, () => `nobody added #${stranger}`);
  const other =
    view.isOrdered && changes.find(({ saw }) => saw && orderIn(saw, view) !== orderIn(view, saw));
  demand(other === undefined, 'a list has one order', name, () => `#${other!.id} saw another`);
};

/** The order that `view` gives to the changes which `other` holds too. */
const orderIn = (view: View, other: View): string =>
  view.added.filter((id) => holds(other, id)).join();

/** Holds once the replicas have converged on `view`. Throws InvariantBroken. */
export const checkFinalView = (key: TypedKey, view: View, ending: Ending): void => {
  checkView(key, view);
  const judge = new FinalJudge(key, view, ending);
  judge.checkRefused();
  judge.checkKept();
  judge.checkRemoved();
  judge.checkShared();
  judge.checkString();
};

class FinalJudge {
  readonly #key: TypedKey;
  readonly #view: View;
  readonly #ending: Ending;
  /** Changes that may have been applied. */
  readonly #possible: readonly Change[];
  /** Acknowledged changes that the faults were not allowed to lose. */
  readonly #certain: readonly Change[];
  /** A node may repeat a plain write elsewhere, and only one of the two states stays (T6). */
  readonly #hasPlain: boolean;

  constructor(key: TypedKey, view: View, ending: Ending) {
    this.#key = key;
    this.#view = view;
    this.#ending = ending;
    this.#possible = key.changes.filter(({ outcome }) => outcome !== 'refused');
    this.#certain = key.changes.filter(
      (it) => it.outcome === 'applied' && !ending.history.isForgiven({ ...it, acks: it.durable }),
    );
    this.#hasPlain = this.#possible.some(({ isPlain }) => isPlain);
  }

  checkRefused(): void {
    const { changes } = this.#key;
    const views = [this.#view, ...changes.flatMap(({ saw }) => saw ?? [])];
    for (const { id, outcome } of changes) {
      const isWrong = outcome === 'refused' && views.some((view) => holds(view, id));
      this.#demand(!isWrong, 'refused is refused', `#${id} was refused and was there`);
    }
  }

  checkKept(): void {
    for (const add of ofKind(this.#certain, 'add')) {
      if (holds(this.#view, add.id)) continue;
      const takers = this.#possible.filter((it) => this.#mayTake(it, add));
      this.#demand(takers.length > 0, 'typed keys keep every change', `#${add.id} is gone`);
      const isLate = takers.every((it) => it.kind !== 'expire' && this.#isOverBefore(it, add));
      this.#demand(!isLate, 'no write begins late', `#${takers[0]!.id} took #${add.id}`);
    }
  }

  checkRemoved(): void {
    if (this.#hasPlain || this.#ending.mayForgetRuns === true) return;
    for (const { id, saw } of this.#certain.filter((it) => it.saw && this.#mustTake(it))) {
      const back = this.#possible.find((it) => holds(saw!, it.id) && holds(this.#view, it.id));
      this.#demand(back === undefined, 'removed stays removed', `#${id} took #${back?.id} in vain`);
    }
  }

  /** The shared member or field is there as long as one of its adds is that no remove saw. */
  checkShared(): void {
    const { added, shared } = this.#view;
    if (shared === undefined) return;
    const unseenBy = (removes: readonly Change[]): readonly number[] =>
      added.filter((id) => ofKind(removes, 'remove').every(({ saw }) => saw && !holds(saw, id)));
    if (shared === false) {
      const [add] = unseenBy(this.#possible);
      this.#demand(add === undefined, 'an add beats a remove', `no remove saw #${add}`);
    } else if (!this.#hasPlain) {
      const left = unseenBy(this.#certain);
      const isLeft = shared === true ? left.length > 0 : left.includes(shared);
      this.#demand(isLeft, 'removed stays removed', 'the shared member or field is back');
    }
  }

  /** A string gives way only to a delete, an expiry, or a string that is not plainly older. */
  checkString(): void {
    const { base } = this.#view;
    const set = ofKind(this.#certain, 'set').at(-1);
    if (set === undefined || set.isPlain) return;
    if (base === undefined) {
      const mayBeGone = ofKind(this.#possible, 'delete', 'expire').length > 0;
      return this.#demand(mayBeGone, 'typed keys keep every change', `#${set.id} is gone`);
    }
    const { endedMs, outcome, isPlain } = this.#key.changes[base]!;
    const isOlder = outcome === 'applied' && !isPlain && endedMs + SLACK_MS < set.startedMs;
    // Strings that have not seen each other are ordered by the clocks of their nodes.
    if (this.#ending.epochMs === undefined || this.#hasPlain) return;
    this.#demand(!isOlder, 'the later string wins', `#${base} hides #${set.id}`);
    const isLate = this.#isOverBefore(this.#key.changes[base]!, set, SLACK_MS);
    this.#demand(!isLate, 'no write begins late', `#${base} hides #${set.id}`);
  }

  #isOverBefore(earlier: Change, later: Change, slackMs = 0): boolean {
    return !this.#ending.mayHideSleep && earlier.beginByMs + slackMs < later.startedMs;
  }

  #mayTake(change: Change, add: Change): boolean {
    const { id, kind, isPlain, saw, expiresAt } = change;
    const { epochMs } = this.#ending;
    if (kind === 'expire') {
      if (epochMs === undefined || epochMs + add.startedMs < expiresAt + SLACK_MS) return true;
      // An expiry that is applied after its time is a delete, as in Redis.
      return saw === undefined ? !this.#isOverBefore(change, add) : holds(saw, add.id);
    }
    // A plain put is refused where an increment shows.
    if (kind !== 'delete' && (kind !== 'set' || isPlain)) return false;
    // No copy of a SET removes what was added on top of another copy (RULES T7).
    if (add.saw?.base === id && !this.#hasPlain) return false;
    // Nor does a copy of a delete (RULES T12).
    if (add.builtOn === (change.copyOf ?? change) && !this.#ending.mayBeTruncated) return false;
    return saw === undefined || holds(saw, add.id);
  }

  /** An expiry must take what it saw unless a later one, or a SET without one, may have won. */
  #mustTake({ kind, expiresAt }: Change): boolean {
    if (kind !== 'expire') return kind === 'delete' || kind === 'set';
    const { epochMs, nowMs } = this.#ending;
    const rivals = ofKind(this.#possible, 'expire', 'touch', 'set');
    const isLatest = rivals.every((it) => it.expiresAt <= expiresAt);
    return isLatest && epochMs !== undefined && expiresAt + SLACK_MS < nowMs;
  }

  #demand(isTrue: boolean, invariant: Invariant, message: string): void {
    const there = (): string => `${message}; there is ${JSON.stringify(this.#view)}`;
    demand(isTrue, invariant, this.#key.name, there);
  }
}

const holds = ({ added, base }: View, id: number): boolean => base === id || added.includes(id);

const ofKind = (changes: readonly Change[], ...kinds: Change['kind'][]): readonly Change[] =>
  changes.filter(({ kind }) => kinds.includes(kind));
