/** The terms under which the tests apply commands. */
import { NO_FLOOR } from '../../../src/core/strong/acceptor.ts';
import type { Terms } from '../../../src/core/strong/commands.ts';

export const TERMS: Terms = {
  nowMs: 1_000_000,
  floor: NO_FLOOR,
  limits: { valueBytesMax: 1024, membersMax: 100, resultBytesMax: 4096 },
  defaultTtlMs: undefined,
  environment: { key: 'k' },
};
