/** The `traceparent` of W3C Trace Context, version 00: the trace that a request belongs to. */

export type Traceparent = {
  /** 32 hex digits, not all 0. */
  readonly traceId: string;
  /** 16 hex digits, not all 0: the caller's span. */
  readonly spanId: string;
  /** Whether the caller records this trace. */
  readonly sampled: boolean;
};

const FORM = /^(?!ff)[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(?:-|$)/;

/** Undefined if invalid: the standard wants such headers ignored, not refused. */
export const parseTraceparent = (text: string): Traceparent | undefined => {
  const [, traceId, spanId, flags] = FORM.exec(text) ?? [];
  if (traceId === undefined || spanId === undefined || flags === undefined) return undefined;
  if (/^0+$/.test(traceId) || /^0+$/.test(spanId)) return undefined;
  // Only later versions may have more fields.
  if (text.startsWith('00-') && text.length !== 55) return undefined;
  return { traceId, spanId, sampled: (parseInt(flags, 16) & 1) === 1 };
};
