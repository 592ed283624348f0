/** What a platform offers for tracing. Web pages have none. */
import type { ErrorCode } from '../../core/base/errors.ts';
import type { Key } from '../../core/base/ids.ts';

/** What subscribers of the tracing channel `coterie:call` get: one object for all events of a call. */
export type CallEvent = {
  readonly method: string;
  /** The key or group as the command line shows it, if the call has exactly one. */
  readonly key: string | undefined;
  /** Set once the call has failed. An error of your own function has no code. */
  readonly error?: { readonly code: ErrorCode | undefined };
};

export type Traced = <T>(
  method: string,
  key: Key | undefined,
  call: () => Promise<T>,
) => Promise<T>;

export type Tracing = {
  /** Runs `call`, and tells subscribers of its start and end. */
  readonly traced: Traced;
  /** Makes `listener` run in the present async context. */
  readonly bind: <Event>(listener: (event: Event) => void) => (event: Event) => void;
};

export const NO_TRACING: Tracing = {
  traced: (_method, _key, call) => call(),
  bind: (listener) => listener,
};
