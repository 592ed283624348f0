/** Compares Merkle trees with the other owners of each partition, and repairs what differs (paper § 4.7). */
import type { Metric } from '../../ports/metric.ts';
import type { DeskParts } from '../background/desk-parts.ts';
import { handling } from '../capability/capability.ts';
import type { Capability, NodeBasics } from '../capability/capability.ts';
import type { Rebuild } from '../streaming/rebuild.ts';
import { counter, gauge } from '../telemetry/metric-kinds.ts';
import type { ExchangeReport } from '../telemetry/status.ts';
import { ExchangeDesk } from './exchange-desk.ts';
import { repairCommands } from './repair-commands.ts';

type Dependencies = DeskParts &
  Pick<NodeBasics, 'random' | 'meters' | 'send' | 'tell' | 'events' | 'takesPart' | 'status'> & {
    readonly rebuild: Rebuild;
  };

const QUESTIONS = [
  'roots.ask',
  'branches.ask',
  'leaves.ask',
  'records.ask',
  'span.ask',
  'fetch',
] as const;
const ANSWERS = ['roots', 'hashes', 'records', 'span', 'fetched'] as const;

export const antiEntropy = (dependencies: Dependencies): Capability => {
  const { config, meters, ring, tell, events, takesPart } = dependencies;
  const exchanges = new ExchangeDesk({
    ...dependencies,
    suspect: events.leavesSuspected,
    tell: (event) => tell('antiEntropy', event),
    tellExchange: (event) => tell('exchange', event),
  });
  const exchange = { ports: exchanges, answerTimeoutMs: config.exchangeAnswerTimeoutMs };
  return {
    actors: { antiEntropy: { ports: exchanges, exchange } },
    messages: {
      ...handling(QUESTIONS, (from, message, reply) => {
        if (takesPart() && !exchanges.asked(from, message, reply)) meters.ignored('tree');
      }),
      ...handling(ANSWERS, (from, message) => exchanges.answered(from, message)),
      delivered: (from, { batch }) => exchanges.delivered(from, batch),
    },
    on: {
      ringChanged: () => {
        if (!dependencies.rebuild.sparesExchanges) tell('antiEntropy', { type: 'exchange.wanted' });
      },
      peerLost: (node) => exchanges.lost(node),
      peerRecovered: (node) => {
        if (ring.otherSiteOf(node) === undefined) exchanges.want([node]);
      },
    },
    commands: repairCommands({ ...dependencies, exchanges }),
    status: () => ({ repair: exchanges.reports() }),
    metrics: () => metricsOf(exchanges.reports()),
  };
};

const metricsOf = (reports: readonly ExchangeReport[]): readonly Metric[] => [
  counter(
    'coterie_exchanges_total',
    'Merkle tree comparisons begun with a peer.',
    reports.map(({ peer, exchanges }) => ({ labels: { peer }, value: exchanges })),
  ),
  counter(
    'coterie_exchanges_abandoned_total',
    'Merkle tree comparisons that broke off before their end.',
    reports.map(({ peer, abandoned }) => ({ labels: { peer }, value: abandoned })),
  ),
  counter(
    'coterie_repaired_records_total',
    'Records that differed from a peer, and were pulled from it or pushed to it.',
    reports.flatMap(({ peer, pulled, pushed }) => [
      { labels: { peer, way: 'pulled' }, value: pulled },
      { labels: { peer, way: 'pushed' }, value: pushed },
    ]),
  ),
  gauge(
    'coterie_exchange_equal_age_seconds',
    'Time since a comparison with a peer last ended with nothing left to repair.',
    reports.flatMap(({ peer, equalSinceMs }) =>
      equalSinceMs === undefined ? [] : [{ labels: { peer }, value: equalSinceMs / 1000 }],
    ),
  ),
];
