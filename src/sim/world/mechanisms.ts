/** The mechanisms that every kind of fault should meet. */
import type { FaultName } from './fault-names.ts';
import { STRONG_FAULTS } from './strong-faults.ts';

export const MECHANISMS = [
  'strong keys',
  'reconfiguration',
  'eviction',
  'replication between sites',
  'rebalancing',
  'WATCH',
] as const;

export type Mechanism = (typeof MECHANISMS)[number];

/** A seed has strong keys or a cache, never both, so a fault of acceptors cannot meet an eviction. */
export const canMeet = (kind: FaultName, mechanism: Mechanism): boolean =>
  mechanism !== 'eviction' || !(kind in STRONG_FAULTS);
