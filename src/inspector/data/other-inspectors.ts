/** Where a user can go when the node that serves the page stops answering. */
import type { Gauges } from './records.ts';

export type HeardNode = {
  readonly id: string;
  readonly gauges: Pick<Gauges, 'inspector'>;
  readonly heardAtMs: number;
};

export type OtherInspector = {
  readonly id: string;
  readonly url: string;
  readonly needsToken: boolean;
};

const LINKS_MAX = 3;

/** The inspectors of the nodes that were heard until at most `silentMs` before `serving` was. */
export const otherInspectors = (
  serving: HeardNode,
  all: Iterable<HeardNode>,
  silentMs: number,
): readonly OtherInspector[] =>
  [...all]
    .flatMap(({ id, gauges: { inspector }, heardAtMs }): OtherInspector[] => {
      if (id === serving.id || heardAtMs < serving.heardAtMs - silentMs) return [];
      if (inspector === undefined || !inspector.url.startsWith('http://')) return [];
      // A loopback address of another machine would lead to the wrong place.
      const isReachable =
        inspector.access === 'token' || inspector.machine === serving.gauges.inspector?.machine;
      return isReachable
        ? [{ id, url: inspector.url, needsToken: inspector.access === 'token' }]
        : [];
    })
    .sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }))
    .slice(0, LINKS_MAX);
