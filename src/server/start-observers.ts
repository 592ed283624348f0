/** Gives a starting node its log, and its inspector if it has one. */
import { pinoTrace } from '../adapters/pino-trace.ts';
import { systemClock } from '../adapters/system-clock.ts';
import { systemRandom } from '../adapters/system-random.ts';
import type { NodeId } from '../core/base/ids.ts';
import { Faults } from '../inspector/faults.ts';
import type { KnownSites } from '../inspector/faults.ts';
import { createInspector } from '../inspector/inspector.ts';
import type { Inspector } from '../inspector/inspector.ts';
import { RECORDER_LIMITS } from '../inspector/recorder/recorder.ts';
import type { Config } from '../node/runtime/config/config.ts';
import { Incidents } from '../node/runtime/telemetry/incidents.ts';
import { rateLimitedTrace } from '../node/runtime/telemetry/log-rate.ts';
import type { LogLevels, Trace } from '../ports/trace.ts';
import { isLoopback, parseListen } from './listen.ts';
import type { NodeOptions } from './node-options.ts';
import type { StartPlan } from './start-plan.ts';

export type Observers = {
  readonly trace: Trace;
  readonly logLevels: LogLevels;
  readonly incidents: Incidents;
  readonly inspector: Inspector | undefined;
  readonly faults: Faults | undefined;
};

export const observersOf = (
  id: NodeId,
  { options, config }: StartPlan,
  sites: KnownSites,
): Observers => {
  const log = pinoTrace(options.logLevel ?? 'info', { node: id }, options.logTo, () =>
    incidents.add('logLinesDropped'),
  );
  const faults = faultsOf(id, options, sites);
  const spared = rateLimitedTrace(log, systemClock);
  const inspector = inspectorOf(id, options, faults, config, spared);
  const trace = inspector?.recorder.listening(spared) ?? spared;
  const incidents: Incidents = new Incidents(systemClock, trace);
  return { trace, logLevels: log.levels, incidents, inspector, faults };
};

/** Faults are allowed only if the inspector's page cannot be reached from other machines. */
const faultsOf = (
  self: NodeId,
  { faults, admin }: NodeOptions,
  sites: KnownSites,
): Faults | undefined => {
  if (faults === undefined) return undefined;
  if (admin === undefined || admin === 'off' || !isLoopback(parseListen(admin, 'admin').host)) {
    throw new RangeError('allow-faults needs an admin port that listens on loopback');
  }
  return new Faults(self, systemClock, faults === 'allowed' ? undefined : faults, sites);
};

const inspectorOf = (
  self: NodeId,
  options: NodeOptions,
  faults: Faults | undefined,
  { slowRequestMs }: Config,
  trace: Trace,
): Inspector | undefined =>
  options.admin === undefined || options.admin === 'off'
    ? undefined
    : createInspector({
        self,
        clock: systemClock,
        random: systemRandom,
        trace,
        values: options.showValues === true ? 'shown' : 'hidden',
        // Every request that the log calls slow has a story.
        limits: { slowMs: Math.min(RECORDER_LIMITS.slowMs, slowRequestMs) },
        faults,
      });
