/** What the clients of the model have seen, and whether some order of their operations explains it. */
import type { Outcome } from '../../../src/core/strong/commands.ts';

export type Result = {
  readonly type: Outcome['type'];
  readonly value?: string;
  readonly version?: number;
};

export type Call = {
  readonly type: string;
  readonly key: string;
  readonly value?: string;
  /** The calls that had been answered when it began. */
  readonly after: readonly string[];
  /** Without one it may take effect at any later time, or never. */
  readonly result?: Result;
};

export type History = Readonly<Record<string, Call>>;

/** `version` is the highest that a client has seen; `isExact` if that is the value's own. */
type Specified = { readonly value?: string; readonly version: number; readonly isExact: boolean };

export const resultOf = (outcome: Outcome): Result => {
  if (outcome.type !== 'state') return outcome;
  const { value, version } = outcome.state;
  return value
    ? { type: 'state', value: String.fromCharCode(...value.bytes), version }
    : { type: 'state' };
};

export const withCall = (history: History, id: string, call: Omit<Call, 'after'>): History => {
  if (id in history) return history;
  const after = Object.keys(history).filter(
    (each) => history[each].result && history[each].key === call.key,
  );
  return { ...history, [id]: { ...call, after: after.sort() } };
};

/** The register after `call`; undefined if it cannot give that result. Versions have to grow. */
const applied = (held: Specified, { type, value, result }: Call): Specified | undefined => {
  const version = result?.version ?? held.version;
  if (type === 'put' || type === 'delete' || (type === 'ifAbsent' && held.value === undefined)) {
    if (result !== undefined && version <= held.version) return undefined;
    return { value, version, isExact: result !== undefined };
  }
  if (result === undefined) return held;
  if (type === 'ifAbsent') return result.type === 'condition not met' ? held : undefined;
  if (result.value !== held.value) return undefined;
  if (held.value === undefined) return held;
  const fits = held.isExact ? version === held.version : version > held.version;
  return fits ? { ...held, version, isExact: true } : undefined;
};

/** Tries all orders, since a history has only a few calls. */
export const isLinearizable = (history: History, key: string): boolean => {
  const search = (held: Specified, left: readonly string[]): boolean =>
    left.every((id) => history[id].result === undefined) ||
    left.some((id) => {
      if (history[id].after.some((earlier) => left.includes(earlier))) return false;
      const next = applied(held, history[id]);
      return (
        next !== undefined &&
        search(
          next,
          left.filter((other) => other !== id),
        )
      );
    });
  const calls = Object.keys(history).filter((id) => history[id].key === key);
  return search({ version: 0, isExact: true }, calls);
};
