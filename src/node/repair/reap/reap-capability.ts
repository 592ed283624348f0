/** Purges tombstones once every member agrees (RULES A9), and frees expired values (A15, A18). */
import { handling } from '../../runtime/capability/capability.ts';
import type { Capability, NodeBasics } from '../../runtime/capability/capability.ts';
import { gauge, total } from '../../runtime/telemetry/metric-kinds.ts';
import { DeadKeys } from './dead-keys.ts';
import { ExpiredKeys } from './expired-keys.ts';
import type { ExpiredKeysDependencies } from './expired-keys.ts';
import { ExpiryService } from './expiry-service.ts';
import { OwnerStarts } from './owner-starts.ts';
import type { OwnerStartsDependencies } from './owner-starts.ts';
import { ReapService } from './reap-service.ts';
import { ReapWatch } from './reap-watch.ts';

type Dependencies = ExpiredKeysDependencies & OwnerStartsDependencies & Pick<NodeBasics, 'tell'>;

export const reap = (dependencies: Dependencies): Capability => {
  const { config, store, tell, state } = dependencies;
  const restMs = config.replica.retryHorizonMs + config.replica.writtenAtAheadMs;
  const starts = new OwnerStarts(dependencies, restMs);
  const watch = new ReapWatch({
    ...dependencies,
    store: () => store,
    limits: config.reap,
    restMs,
  });
  const service = new ReapService({
    ...dependencies,
    starts,
    watch,
    tell: (event) => tell('reap', event),
  });
  const keys = new ExpiredKeys(dependencies);
  const deadKeys = new DeadKeys({
    ...dependencies,
    restMs,
    blockedBy: () => service.report().blockedBy,
  });
  const expiry = new ExpiryService({ ...dependencies, keys, deadKeys });
  return {
    actors: {
      expiry: { ports: expiry, answerTimeoutMs: config.suspicion.downAfterMs },
      reap: {
        ports: service,
        intervalMs: config.reap.intervalMs,
        fenceDelayMs: config.reap.fenceDelayMs,
        answerTimeoutMs: config.exchangeRepairTimeoutMs,
      },
    },
    messages: {
      ...handling(['round.open', 'fence', 'forget'], (from, message, reply) => {
        // A node that has left and started again must still confirm that it holds nothing.
        if (state() !== 'removed') service.asked(from, message, reply);
      }),
      ...handling(['round.entered', 'fence.up'], (from, message) =>
        service.answered(from, message),
      ),
      'expiry.ask': (_, question, reply) => {
        if (state() !== 'removed') reply(keys.answerTo(question));
      },
      'expiry.answer': (from, answer) => {
        if (keys.answered(from, answer)) tell('expiry', { type: 'node.answered', from });
      },
    },
    on: {
      recordChanged: (key, place) => watch.changed(key, place),
      housekeeping: () => {
        starts.update();
        if (watch.needsWalkAfter(starts.scanFromMs)) tell('reap', { type: 'reap.wanted' });
        if (expiry.hurryIfShort()) tell('expiry', { type: 'room.short' });
      },
    },
    status: () => ({
      reaping: { ...service.report(), expired: keys.removed, deadKeys: deadKeys.report() },
    }),
    notes: () => [deadKeys.note()],
    metrics: () => {
      const dead = deadKeys.report();
      return [
        total(
          'coterie_reaped_keys_total',
          'Deleted or expired keys purged from this node.',
          service.report().reaped,
        ),
        total(
          'coterie_expired_keys_removed_total',
          'Expired typed keys (CRDTs) that this node has deleted on all replicas to free disk space.',
          keys.removed,
        ),
        gauge(
          'coterie_dead_keys',
          'Deleted or expired keys on this node. They are counted only while tombstone purging is blocked.',
          dead === undefined ? [] : [{ labels: {}, value: dead.count }],
        ),
      ];
    },
  };
};
