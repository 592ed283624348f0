/** The sequential model of one strong key, by which its histories are judged (RULES S). */
import { violationIn } from './linearizability.ts';
import type { Model, Timed } from './linearizability.ts';

/**
 * An operation with its result, as far as the client has learned that. An undefined `value` is an
 * absent key, so a write of it deletes. Conditions and expiries name a state by its value: on keys
 * that have them, write no value twice.
 */
export type RegisterOperation =
  | { readonly type: 'read'; readonly value: Value; readonly version?: number | undefined }
  | {
      readonly type: 'write';
      readonly value: Value;
      readonly onlyIf?: { readonly value: Value } | undefined;
      readonly version?: number | undefined;
    }
  /** A write that was refused because the key did not hold `value`. */
  | { readonly type: 'unmet'; readonly value: Value }
  /** By one. */
  | { readonly type: 'increment'; readonly result?: number | undefined };

type Value = string | undefined;

/** `version` is the highest that a client was told. `isNewer`: the key has changed since. */
type RegisterState = { readonly value: Value; readonly version: number; readonly isNewer: boolean };

export type RegisterHistory = readonly Timed<RegisterOperation>[];

export const REGISTER: Model<RegisterState, RegisterOperation> = {
  initial: { value: undefined, version: 0, isNewer: false },
  step: (state, operation) => {
    switch (operation.type) {
      case 'read':
        if (operation.value !== state.value) return undefined;
        // The version of an absent key is reaped in the end.
        return state.value === undefined ? state : withVersion(state, operation.version);
      case 'write': {
        const { value, onlyIf, version } = operation;
        if (onlyIf !== undefined && onlyIf.value !== state.value) return undefined;
        return withVersion({ value, version: state.version, isNewer: true }, version);
      }
      case 'unmet':
        return operation.value === state.value ? undefined : state;
      case 'increment': {
        const next = Number(state.value ?? 0) + 1;
        if (next !== (operation.result ?? next)) return undefined;
        return { value: String(next), version: state.version, isNewer: true };
      }
    }
  },
};

const withVersion = (state: RegisterState, told: number | undefined): RegisterState | undefined => {
  if (told === undefined) return state;
  if (!state.isNewer) return told === state.version ? state : undefined;
  return told > state.version ? { value: state.value, version: told, isNewer: false } : undefined;
};

/** The expiry of `value`: a delete that may take effect at any time from `earliestMs` on. */
export const expiryOf = (value: string, earliestMs: number): Timed<RegisterOperation> => ({
  operation: { type: 'write', value: undefined, onlyIf: { value } },
  startedMs: earliestMs,
  endedMs: Infinity,
});

/** Why the history of a key is not linearizable, in words; undefined if it is. */
export const whyNotLinearizable = (history: RegisterHistory): string | undefined => {
  const violation = violationIn(history, REGISTER);
  if (violation === undefined) return undefined;
  const { state, stuck } = violation;
  const held = `${state.value ?? 'nothing'}, ${state.isNewer ? 'after' : 'at'} version ${state.version}`;
  return `no order explains ${lineOf(stuck)}; the longest one leaves ${held}`;
};

export const lineOf = ({ operation, startedMs, endedMs }: Timed<RegisterOperation>): string =>
  `${JSON.stringify(operation)} from ${startedMs.toFixed(1)} to ${endedMs.toFixed(1)} ms`;
