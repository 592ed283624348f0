/** Composes the inspector of one node: recorder, desk and feeds. */
import { clientOver } from '../client/direct-transport.ts';
import type { NodeId } from '../core/base/ids.ts';
import { isReadOnly } from '../core/datatypes/operation.ts';
import type { Node } from '../node/node.ts';
import { observerGuard } from '../node/runtime/telemetry/observer-guard.ts';
import type { ObserverGuard } from '../node/runtime/telemetry/observer-guard.ts';
import type { AdminSocket, AdminSocketEvents } from '../ports/admin.ts';
import type { Clock } from '../ports/clock.ts';
import type { Random } from '../ports/random.ts';
import type { Trace } from '../ports/trace.ts';
import type { Watch } from '../ports/watch.ts';
import type { ClientHandler, HandledRequest } from '../wire/client-messages.ts';
import { DataSession } from './data-session.ts';
import { Desk } from './desk.ts';
import { measuresOf } from './data/measures.ts';
import type { InspectorAddress } from './data/records.ts';
import type { Faults } from './faults.ts';
import { Feed } from './feed.ts';
import { HealthHistory } from './health-history.ts';
import { guardedWatch } from './recorder/guarded-watch.ts';
import { Recorder } from './recorder/recorder.ts';
import type { RecorderLimits } from './recorder/recorder.ts';
import { StatelyFeed } from './stately.ts';
import { usageSampler } from './usage.ts';
import type { UsageSources } from './usage.ts';

export type InspectorParts = {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly random: Random;
  /** Takes the inspector's own failure, so it must not be recorded. */
  readonly trace: Trace;
  /** Whether pages may see value bytes. */
  readonly values: 'shown' | 'hidden';
  /** Present where pages may write, and break things on purpose. */
  readonly faults?: Faults | undefined;
  readonly limits?: Partial<RecorderLimits>;
};

/** What only the process around a node knows. */
export type InspectorHost = {
  /** Undefined until the admin listener is open. */
  readonly address: () => InspectorAddress | undefined;
  readonly resources: UsageSources['resources'];
};

export type Inspector = {
  readonly recorder: Recorder;
  /** The recorder as the node's watch, from its birth on. */
  readonly watch: Watch;
  /** Takes viewers from now on. */
  attach(
    node: Node,
    host: InspectorHost,
  ): {
    /** By path: the feeds of the pages and of Stately's receivers. */
    readonly sockets: ReadonlyMap<string, (socket: AdminSocket) => AdminSocketEvents>;
    close(): void;
  };
};

const isLookup = (request: HandledRequest): boolean =>
  request.type === 'operate'
    ? isReadOnly(request)
    : request.type === 'scan' || request.type === 'get';

/** One search makes hundreds of them, which would push all other requests out of the page. */
const withUnsampledLookups = (handler: ClientHandler, recorder: Recorder): ClientHandler => ({
  welcome: () => handler.welcome(),
  handle: (request, reply, deadline) => {
    if (isLookup(request)) recorder.unsampled(() => handler.handle(request, reply, deadline));
    else handler.handle(request, reply, deadline);
  },
});

const guardedClock = (clock: Clock, guard: ObserverGuard): Clock => ({
  ...clock,
  setTimeout: (task, delayMs) => clock.setTimeout(() => guard(task), delayMs),
});

type Accept = (socket: AdminSocket) => AdminSocketEvents;

/** The admin listener catches the errors of `accept` itself. */
const guardedEvents =
  (accept: Accept, guard: ObserverGuard): Accept =>
  (socket) => {
    const events = accept(socket);
    return {
      received: (text) => guard(() => events.received(text)),
      closed: () => guard(() => events.closed()),
    };
  };

export const createInspector = (parts: InspectorParts): Inspector => {
  const { self, random, limits, values, faults } = parts;
  const guard = observerGuard(parts.trace, 'inspector');
  const clock = guardedClock(parts.clock, guard);
  const recorder = new Recorder({ self, clock, limits, guard });
  return {
    recorder,
    watch: guardedWatch(recorder, guard),
    attach: (node, { address, resources }) => {
      const sources = { clock, durations: () => node.requestDurations, resources };
      // Each sampler gives the rates since its own last sample.
      const [usage, keptUsage] = [usageSampler(sources), usageSampler(sources)];
      const history = new HealthHistory(clock, (max) =>
        measuresOf({
          status: node.status(),
          usage: keptUsage(),
          latencies: recorder.latencies(),
          loopDelay: { max },
        }),
      );
      const desk = new Desk({ ...parts, clock, node, recorder, usage, history, address });
      const shown = { mayFault: faults !== undefined, valuesShown: values === 'shown' };
      const writes = shown.mayFault ? 'allowed' : 'refused';
      const openData = (name: string): DataSession => {
        const client = clientOver(withUnsampledLookups(node.handler, recorder), {
          clock,
          random,
          tracing: undefined,
        });
        return new DataSession({ name, client, node, clock, turns: node.turns, values, writes });
      };
      const feed = new Feed({ self, clock, guard, node, desk, openData, ...shown });
      const stately = new StatelyFeed({ self, clock, desk, mayFault: shown.mayFault });
      recorder.receive = (from, message) => feed.receive(from, message);
      return {
        sockets: new Map([
          ['/inspector/feed', guardedEvents(feed.accept, guard)],
          ['/inspector/stately', guardedEvents(stately.accept, guard)],
        ]),
        close: () => {
          stately.close();
          feed.close();
          desk.close();
          history.close();
        },
      };
    },
  };
};
