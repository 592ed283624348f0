/** The options of `node.ready()`. They stand alone, so that the package's types import no internals. */
export type ReadyOptions = {
  /** The default is a minute. `Infinity` waits without a limit. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
};
