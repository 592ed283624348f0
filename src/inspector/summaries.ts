/**
 * What some long-lived actors know, in words for the Actors view. A summary is made only when a page
 * asks for it, and changes nothing.
 */
import type { AntiEntropyContext } from '../../actors/anti-entropy.ts';
import type { AsideContext } from '../../actors/aside.ts';
import { outcomeOf } from '../../actors/exchange.ts';
import type { ExchangeContext, ExchangeOutcome } from '../../actors/exchange.ts';
import type { FailureDetectorContext } from '../../actors/failure-detector.ts';
import type { HandoffContext } from '../../actors/handoff.ts';
import type { MembershipContext } from '../../actors/membership.ts';
import type { BufferSize, Waiting, WriteBufferInput } from '../../actors/write-buffer.ts';
import { ageText } from '../core/base/age-text.ts';
import { counted } from '../core/base/counted.ts';
import type { NodeId } from '../core/base/ids.ts';
import type { Standing } from '../core/merkle/standing.ts';
import { asideText } from '../core/ring/aside.ts';
import type { Book } from '../core/ring/gossip.ts';
import type { PeerSigns } from '../core/ring/suspicion.ts';
import type { Node } from '../node/node.ts';
import type { Status } from '../wire/status.ts';
import type { ActorSummary } from './data/records.ts';

export type SummarySources = {
  readonly node: Pick<Node, 'hintGauges' | 'ringView' | 'status'>;
  /** Undefined while that actor is not running. */
  readonly contextOf: (actor: string) => object | undefined;
  /** By the monotonic clock. */
  readonly nowMs: number;
};

/** Undefined for an actor that has no summary, or is not running. */
export const summaryOf = (actor: string, sources: SummarySources): ActorSummary | undefined => {
  const summarise = SUMMARIES.get(actor);
  const context = summarise && sources.contextOf(actor);
  return context && summarise?.(context as never, sources);
};

const msText = (ms: number): string => `${ms.toFixed(1)} ms`;

const failureDetector = (
  { signs, table, judgedAtMs }: FailureDetectorContext,
  { nowMs }: SummarySources,
): ActorSummary => ({
  sentences: [signs.length === 0 ? 'This node has no peers.' : verdictsText(table)],
  table: {
    columns: ['peer', 'verdict', 'for', 'signs'],
    rows: signs.map((each) => [
      each.node,
      table.get(each.node)!,
      ageText(nowMs - judgedAtMs.get(each.node)!),
      signsText(each),
    ]),
  },
});

const verdictsText = (table: FailureDetectorContext['table']): string =>
  [...table]
    .flatMap(([peer, health]) => (health === 'healthy' ? [] : `${peer} is ${health}.`))
    .join(' ') || 'All peers are healthy.';

/** A peer in use nearly always owes an answer for a moment. */
const SILENCE_SHOWN_MS = 100;

const signsText = ({ link, silentMs, roundTripMs }: PeerSigns): string => {
  if (link === 'none') return 'the link is broken or refused';
  if (silentMs >= SILENCE_SHOWN_MS) return `it has not answered for ${ageText(silentMs)}`;
  if (link === 'idle') return 'the link is closed while idle';
  return roundTripMs === undefined ? 'the link is open' : `a ping takes ${msText(roundTripMs)}`;
};

const handoff = ({ batch, passedOver }: HandoffContext, { node }: SummarySources): ActorSummary => {
  const whyFor = (target: NodeId): string => {
    if (batch?.target === target)
      return `${target} has yet to confirm a batch of ${counted(batch.hints.length, 'hint')}`;
    if (!node.ringView.nodesOfSite().includes(target))
      return `${target} is gone, so its hints go to the new owners`;
    if (node.ringView.healthOf(target) === 'down') return `${target} is down`;
    if (passedOver.includes(target)) return `${target} did not confirm the last batch`;
    return batch === undefined
      ? 'the next batch is not due yet'
      : `${batch.target} gets its batch first`;
  };
  const gauges = node.hintGauges();
  const total = gauges.reduce((sum, { count }) => sum + count, 0);
  const rows = gauges.map(({ target, count, oldestMs }) => [
    target,
    String(count),
    ageText(oldestMs),
    whyFor(target),
  ]);
  return {
    sentences: [
      total === 0 ? 'This node keeps no hints.' : `This node keeps ${counted(total, 'hint')}.`,
    ],
    table: { columns: ['for node', 'hints', 'oldest', 'why they wait'], rows },
  };
};

const antiEntropy = (
  { standings, lastExchanges }: AntiEntropyContext,
  { node, contextOf, nowMs }: SummarySources,
): ActorSummary => {
  const { behind, repair, nodes, node: self } = node.status();
  const underWay = ['catchUp', 'exchange']
    .flatMap((child) => (contextOf(child) as ExchangeContext | undefined) ?? [])
    .map((exchange) => {
      const { purpose, peer, differing, progress } = exchange;
      const step =
        differing === 0
          ? 'is comparing the roots of the Merkle trees'
          : `is comparing Merkle trees, with ${counted(progress.left, 'partition')} left: ${outcomeText(outcomeOf(exchange))}`;
      return `A ${purpose} exchange with ${peer} ${step}.`;
    });
  const missing = nodes
    .filter(({ id, state }) => id !== self && state !== 'removed' && state !== 'left')
    .flatMap(missedText);
  const lagging = behind.map(
    ({ node: id, sources, forMs }) =>
      `${id} has been behind for ${ageText(forMs)}: it has yet to compare with ${sources.join(', ') || 'its co-owners'}.`,
  );
  const troubles = [...missing, ...lagging];
  const rows = [...standings].map(([peer, standing]) => {
    const last = lastExchanges.get(peer);
    const { pulled = 0, pushed = 0 } = repair.find((each) => each.peer === peer) ?? {};
    return [
      peer,
      standingText(self, peer, standing, node.ringView.healthOf(peer) === 'down'),
      last === undefined
        ? 'none yet'
        : `${last.purpose}, ${ageText(nowMs - last.endedAtMs)} ago: ${outcomeText(last)}`,
      `${pulled} pulled, ${pushed} pushed`,
    ];
  });
  return {
    sentences: [
      ...(troubles.length > 0 ? troubles : ['No node is known to be behind.']),
      ...(underWay.length > 0 ? underWay : ['No exchange is running.']),
    ],
    table: { columns: ['co-owner', 'state', 'last exchange', 'records repaired in all'], rows },
  };
};

/** A node that is down cannot report that it is behind. */
const missedText = ({ id, health, hints }: Status['nodes'][number]): readonly string[] => {
  const kept = hints === 0 ? '' : `: this node keeps ${counted(hints, 'hint')} for it`;
  if (health === 'down') return [`${id} is down, and must catch up when it is back${kept}.`];
  return hints === 0 ? [] : [`${id} may lack writes${kept}.`];
};

/** A standing tells what this node has of the peer's writes, and nothing of the other direction. */
const standingText = (
  self: string,
  peer: NodeId,
  { shared, open, streaming }: Standing,
  isDown: boolean,
): string => {
  if (open.length === 0) return isDown ? 'down' : `${self} has caught up with ${peer}`;
  const byStream = streaming.length === 0 ? '' : `, and is copying ${streaming.length} by stream`;
  return `${isDown ? 'down; ' : ''}${self} has yet to compare ${open.length} of ${counted(shared.length, 'partition')}${byStream}`;
};

const outcomeText = (outcome: ExchangeOutcome): string => {
  const { differing, streamed, pulled, pushed, isAbandoned } = outcome;
  const parts = [
    differing > 0 && `${counted(differing, 'partition')} differed`,
    streamed > 0 && `${streamed} copied by stream`,
    differing > streamed && `${counted(pulled + pushed, 'record')} repaired`,
    isAbandoned && 'the exchange was interrupted',
  ];
  return parts.filter(Boolean).join(', ') || 'nothing differed';
};

const NEXT_COMMIT: Readonly<Record<Waiting, string>> = {
  nothing: '',
  writes: ' No request is waiting for the next commit.',
  hurry: ' A request is waiting for the next commit.',
  full: ' The buffer is full.',
};

const sizeText = ({ changes, bytes }: BufferSize): string =>
  counted(changes, 'change') + (bytes === 0 ? '' : ` of ${counted(bytes, 'byte')}`);

const writeBuffer = ({ ports }: WriteBufferInput, { nowMs }: SummarySources): ActorSummary => {
  const { buffered, committingMs, lastCommit: last } = ports.report();
  const waiting =
    buffered.changes === 0 ? 'All writes are on disk' : `Not on disk yet: ${sizeText(buffered)}`;
  const underWay = committingMs === undefined ? '' : ` A commit began ${msText(committingMs)} ago.`;
  return {
    sentences: [
      `${waiting}.${underWay}${NEXT_COMMIT[ports.waiting()]}`,
      last === undefined
        ? 'No commit has ended yet.'
        : `The last commit wrote ${sizeText(last)} in ${msText(last.tookMs)}, ${ageText(nowMs - last.endedAtMs)} ago.`,
    ],
  };
};

const membership = (
  { book, lastNews }: MembershipContext,
  { node, nowMs }: SummarySources,
): ActorSummary => ({
  sentences: [
    lastNews === undefined
      ? 'Gossip has reported no membership change since this node started.'
      : `Gossip last reported a change ${ageText(nowMs - lastNews.atMs)} ago, from ${lastNews.from}: ${newsText(lastNews.added)}.`,
  ],
  table: {
    columns: ['member', 'health', 'site', 'zone', 'address', 'incarnation'],
    rows: node.ringView.members().map(({ id, zone }) => {
      const { address = '', incarnation = '' } =
        book.announcements.find((each) => each.node === id) ?? {};
      return [
        id,
        node.ringView.healthOf(id),
        node.ringView.siteNameOf(id) ?? '',
        zone,
        address,
        String(incarnation),
      ];
    }),
  },
});

/** A node that joins hears the whole history at once. */
const NEWS_SHOWN = 5;

const newsText = ({ history, announcements }: Book): string => {
  const items = [
    ...history.map(
      (event) => `the change “${event.type}${'node' in event ? ` ${event.node}` : ''}”`,
    ),
    ...announcements.map(
      ({ node, incarnation }) => `${node} has started, as incarnation ${incarnation}`,
    ),
  ];
  const more = items.length > NEWS_SHOWN ? [`${items.length - NEWS_SHOWN} more`] : [];
  return [...items.slice(0, NEWS_SHOWN), ...more].join('; ');
};

const aside = ({ finding }: AsideContext, { node }: SummarySources): ActorSummary => {
  const rows = node.status().aside.map((each) => [each.node, asideText(each)]);
  const own = finding
    ? `This node has a reason to step aside: ${asideText(finding)}.`
    : 'This node has no reason to step aside.';
  return { sentences: [own], table: { columns: ['node that is aside', 'why'], rows } };
};

const SUMMARIES = new Map<string, (context: never, sources: SummarySources) => ActorSummary>(
  Object.entries({ failureDetector, handoff, antiEntropy, writeBuffer, membership, aside }),
);
