/** The spans of one request: the states of its machines, its messages, and its waits for disks. */
import { CLIENT } from './steps.ts';
import type { Step } from './steps.ts';
import { inPlainWords } from './words.ts';

export type Bar = {
  readonly node: string;
  readonly label: string;
  readonly kind: 'state' | 'message' | 'handling' | 'disk';
  /** Milliseconds since the request began. */
  readonly fromMs: number;
  readonly toMs: number;
  /** True if the request ended before the span did. */
  readonly isOpen?: boolean;
  /** The index of the step that begins it. */
  readonly step: number;
};

const DISK_LABEL = 'waiting for disk';

/** When the last of `steps` ended. */
export const endOf = (steps: readonly Step[]): number =>
  Math.max(0, ...steps.map(({ atMs, endMs }) => endMs ?? atMs));

/** All spans of `steps`, in the order in which they begin. */
export const barsOf = (steps: readonly Step[]): readonly Bar[] =>
  [...stateBars(steps), ...messageBars(steps), ...ownDiskBars(steps), ...replicaBars(steps)].sort(
    (a, b) => a.fromMs - b.fromMs,
  );

/**
 * The waits for disks that followed each other until the reply, the first one first. A wait that
 * another has taken over, as a `sync` at a second replica does, counts until then.
 */
export const criticalDisks = (bars: readonly Bar[], replyMs: number): readonly Bar[] => {
  const disks = bars.filter(({ kind }) => kind === 'disk');
  const path: Bar[] = [];
  let before = disks.filter(({ toMs, isOpen }) => isOpen !== true && toMs <= replyMs);
  while (before.length > 0) {
    const last = before.toSorted((a, b) => b.toMs - a.toMs || a.fromMs - b.fromMs)[0]!;
    path.unshift(last);
    before = disks
      .filter(({ fromMs }) => fromMs < last.fromMs)
      .map((bar) => ({ ...bar, toMs: Math.min(bar.toMs, last.fromMs) }));
  }
  return path;
};

const stateBars = (steps: readonly Step[]): readonly Bar[] => {
  const bars: Bar[] = [];
  const states = new Map<string, string | undefined>();
  steps.forEach(({ kind, actor, state, from, atMs }, step) => {
    if (kind !== 'state' || states.get(actor) === state) return;
    states.set(actor, state);
    if (state === undefined || state === 'done') return;
    const next = steps
      .slice(step)
      .find(
        (each) =>
          each.actor === actor &&
          (each.kind === 'ended' || (each.kind === 'state' && each.state !== state)),
      );
    const label = `${actor.split(' ')[0]}: ${inPlainWords(state)}`;
    const toMs = next?.atMs ?? endOf(steps);
    bars.push({ node: from, label, kind: 'state', fromMs: atMs, toMs, step });
  });
  return bars;
};

const messageBars = (steps: readonly Step[]): readonly Bar[] =>
  steps.flatMap(({ from, to, label, atMs, endMs }, step): Bar[] =>
    to === undefined || endMs === undefined
      ? []
      : [
          {
            node: from,
            label: `${label} → ${to}`,
            kind: 'message',
            fromMs: atMs,
            toMs: endMs,
            step,
          },
        ],
  );

/** The coordinator's own copy waits for the disk from when it has its dot until it is durable. */
const ownDiskBars = (steps: readonly Step[]): readonly Bar[] =>
  steps.flatMap(({ what, actor, from, atMs }, step): Bar[] => {
    if (what !== 'replica.minted') return [];
    const durable = steps.find(
      (each) => each.kind === 'event' && each.actor === actor && isDurable(each),
    );
    const bar = { node: from, kind: 'disk', fromMs: atMs, step } as const;
    if (durable !== undefined) return [{ ...bar, label: DISK_LABEL, toMs: durable.atMs }];
    // A slow disk explains the time of a put even if the put ended before the disk answered.
    const isAwaited = steps.some((each) => each.actor === actor && Number(each.facts?.['dw']) > 0);
    return isAwaited
      ? [{ ...bar, label: 'disk, not confirmed', toMs: endOf(steps), isOpen: true }]
      : [];
  });

/**
 * The time between a request to a replica and its answer. If the replica did not record its part,
 * only the round trip is known, which includes the network.
 */
const replicaBars = (steps: readonly Step[]): readonly Bar[] =>
  steps.flatMap((asked, step): Bar[] => {
    const { kind, what, from, to, atMs, endMs } = asked;
    if (kind !== 'arrow' || to === undefined || from === CLIENT) return [];
    if (what === 'forward' || what === 'operate' || what === 'strong.request') return [];
    const isVote = what === 'strong.prepare' || what === 'strong.accept';
    const needsDisk = isVote || what === 'sync' || isDurable(asked);
    const answer = steps.slice(step).find(
      (each) =>
        each.kind === 'reply-arrow' &&
        each.from === to &&
        each.to === from &&
        each.request === asked.request &&
        // A late promise may come after the accept was sent.
        (what !== 'strong.accept' || !each.what.endsWith('promised')) &&
        (isVote || isDurable(each) === needsDisk),
    );
    if (answer === undefined) return [];
    const recorded = needsDisk ? DISK_LABEL : `handling ${what}`;
    const roundTrip = needsDisk ? 'disk and round trip' : `${what}, round trip`;
    return [
      {
        node: to,
        label: endMs === undefined ? roundTrip : recorded,
        kind: needsDisk ? 'disk' : 'handling',
        fromMs: Math.min(endMs ?? atMs, answer.atMs),
        toMs: answer.atMs,
        step,
      },
    ];
  });

const isDurable = ({ facts }: Step): boolean => facts?.['durable'] === true;
