/**
 * Observes the long-lived actors of one node through XState: their states, how many events each has
 * handled and how many wait, and, while somebody watches, what happens to them.
 */
import type { AnyActorRef, InspectionEvent } from 'xstate';
import { unguarded } from '../../node/runtime/telemetry/observer-guard.ts';
import type { ObserverGuard } from '../../node/runtime/telemetry/observer-guard.ts';
import type { Clock } from '../../ports/clock.ts';
import { plain } from '../data/facts.ts';
import type { ActorGauge, TakenTransition } from '../data/records.ts';
import { withoutValues } from '../data/story.ts';
import { takenOf } from '../data/transitions.ts';
import { stateText, translator } from './translate.ts';
import type { Happening } from './translate.ts';

export type ActorObserverParts = {
  readonly clock: Clock;
  readonly guard?: ObserverGuard;
  /** Since the epoch. */
  readonly nowMs: () => number;
  /** Records that one actor may make in a second; further events are only counted. */
  readonly recordsPerSecond: number;
  readonly tell: (actor: string, happening: Happening) => void;
};

type ActorCount = {
  events: number;
  bornAtMs: number;
  /** Events sent and not yet handled, the current one included; and the most since last asked. */
  pending: number;
  pendingMost: number;
};

/** An actor saves up the records of so many quiet seconds, so that a short handoff is told whole. */
const BURST_SECONDS = 5;

export class ActorObserver {
  readonly #parts: ActorObserverParts;
  readonly #counts = new Map<string, ActorCount>();
  readonly #budgets = new Map<string, { left: number; sinceMs: number }>();
  /** Of each machine that long-lived actors spawn, the actor that was last seen at work. */
  readonly #spawned = new Map<string, AnyActorRef>();
  readonly #bornAtMs: number;
  /** What led each actor to its state. Records cannot tell that, since a busy actor's are dropped. */
  #taken = new WeakMap<AnyActorRef, readonly TakenTransition[]>();
  #supervisor: AnyActorRef | undefined;
  #unobserve: (() => void) | undefined;

  constructor(parts: ActorObserverParts) {
    this.#parts = parts;
    this.#bornAtMs = parts.nowMs();
  }

  /** Sets the parent of all long-lived actors. */
  supervises(supervisor: AnyActorRef): void {
    this.#supervisor = supervisor;
  }

  /** An actor failed and starts again. */
  crashed(actor: string): void {
    this.#countOf(actor).bornAtMs = this.#parts.nowMs();
  }

  /** Listens until `rest`; until then nothing is counted or told. */
  observe(): void {
    if (this.#supervisor === undefined || this.#unobserve !== undefined) return;
    const translators = new Map<string, (event: InspectionEvent) => void>();
    const see = (event: InspectionEvent): void => {
      const ref = event.actorRef as unknown as AnyActorRef & { readonly systemId?: string };
      const name = nameOf(ref, this.#supervisor!);
      const isSpawned = event.type === '@xstate.snapshot' && name !== 'node' && !ref.systemId;
      if (isSpawned) this.#spawned.set(name, ref);
      this.#count(name, event);
      const taken = event.type === '@xstate.microstep' ? takenOf(event._transitions) : [];
      if (taken.length > 0) this.#taken.set(ref, taken);
      let translate = translators.get(name);
      if (translate === undefined) {
        translate = translator(
          (happening) => {
            if (this.#mayTell(name)) this.#parts.tell(name, happening);
          },
          (sender) => nameOf(sender, this.#supervisor!),
        );
        translators.set(name, translate);
      }
      translate(event);
    };
    const { guard = unguarded } = this.#parts;
    const subscription = this.#supervisor.system.inspect((event) => guard(() => see(event)));
    this.#unobserve = () => subscription.unsubscribe();
  }

  rest(): void {
    this.#unobserve?.();
    this.#unobserve = undefined;
    // Events handled from now on are not seen.
    this.#taken = new WeakMap();
    for (const count of this.#counts.values()) count.pending = 0;
  }

  gauges(): readonly ActorGauge[] {
    const supervisor = this.#supervisor;
    if (supervisor === undefined) return [];
    const own = supervisor.getSnapshot() as {
      readonly context: { readonly crashes: Readonly<Record<string, number>> };
    };
    const { crashes } = own.context;
    const of = (actor: string, ref: AnyActorRef | undefined): ActorGauge => {
      const value = (ref?.getSnapshot() as { value?: unknown } | undefined)?.value;
      const taken = ref && this.#taken.get(ref);
      const count = this.#countOf(actor);
      const { events, bornAtMs } = count;
      const mailbox = Math.max(0, count.pendingMost - 1);
      count.pendingMost = count.pending;
      const state = value === undefined ? 'backing off' : stateText(value);
      return {
        actor,
        state,
        ...(taken && { taken }),
        events,
        mailbox,
        restarts: crashes[actor] ?? 0,
        bornAtMs,
      };
    };
    const children = [...Object.keys(crashes), ...this.#spawned.keys()].map((name) =>
      of(name, this.#refOf(name)),
    );
    return [of('node', supervisor), ...children];
  }

  /** The context of a long-lived actor, fit for JSON; undefined if none has that name. */
  contextOf(actor: string): unknown {
    const context = this.liveContextOf(actor);
    return context === undefined ? undefined : plain(withoutValues(context), 0);
  }

  /** The context itself, with its ports. */
  liveContextOf(actor: string): object | undefined {
    const ref = actor === 'node' ? this.#supervisor : this.#refOf(actor);
    return (ref?.getSnapshot() as { readonly context?: object } | undefined)?.context;
  }

  #refOf(actor: string): AnyActorRef | undefined {
    return this.#supervisor?.system.get(actor) ?? this.#spawned.get(actor);
  }

  /** XState reports each event when it is sent, and a snapshot once it has been handled. */
  #count(actor: string, told: InspectionEvent): void {
    if (told.type !== '@xstate.event' && told.type !== '@xstate.snapshot') return;
    const count = this.#countOf(actor);
    if (told.type === '@xstate.snapshot') {
      count.pending = Math.max(0, count.pending - 1);
      return;
    }
    count.events += 1;
    // Events that a former life left unhandled are gone with it.
    count.pending = told.event.type === 'xstate.init' ? 1 : count.pending + 1;
    count.pendingMost = Math.max(count.pendingMost, count.pending);
  }

  #countOf(actor: string): ActorCount {
    let count = this.#counts.get(actor);
    if (count === undefined) {
      count = { events: 0, bornAtMs: this.#bornAtMs, pending: 0, pendingMost: 0 };
      this.#counts.set(actor, count);
    }
    return count;
  }

  #mayTell(actor: string): boolean {
    const nowMs = this.#parts.clock.monotonicMs();
    const { recordsPerSecond } = this.#parts;
    const budget = this.#budgets.get(actor) ?? { left: 0, sinceMs: -Infinity };
    const seconds = Math.floor((nowMs - budget.sinceMs) / 1000);
    if (seconds > 0) {
      const saved = Math.max(0, budget.left) + seconds * recordsPerSecond;
      budget.left = Math.min(saved, BURST_SECONDS * recordsPerSecond);
      budget.sinceMs = nowMs;
      this.#budgets.set(actor, budget);
    }
    return budget.left-- > 0;
  }
}

/** Long-lived actors are called by their system id, those they spawn by their machine. */
const nameOf = (ref: AnyActorRef, supervisor: AnyActorRef): string => {
  if (ref === supervisor) return 'node';
  const { systemId, logic } = ref as { systemId?: string; logic?: { readonly id?: string } };
  return systemId ?? logic?.id ?? 'child';
};
