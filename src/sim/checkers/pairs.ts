/**
 * Finds which kinds of fault were active while a mechanism was at work. A strike that changes
 * nothing, such as a join without a spare node, does not count.
 */
import type { SimEvent } from '../world/events.ts';
import type { FaultName } from '../world/fault-names.ts';
import type { Mechanism } from '../world/mechanisms.ts';
import type { World } from '../world/world.ts';
import type { Path, Paths } from './paths.ts';

/** The paths that show a mechanism at work. */
const SIGNS: Readonly<Partial<Record<Path, Mechanism>>> = {
  'strong read': 'strong keys',
  'strong write': 'strong keys',
  'strong increment': 'strong keys',
  'page of strong rows': 'reconfiguration',
  'cached key evicted': 'eviction',
  'write relayed': 'replication between sites',
  'caught up with another site': 'replication between sites',
  'page streamed': 'rebalancing',
  'records offered': 'rebalancing',
  'watched transaction applied': 'WATCH',
  'watched transaction nil': 'WATCH',
};

/** A fault without a duration, such as a crash or a join, counts as active for this long. */
const AFTERMATH_MS = 1000;
/** A fault that strikes this soon after a sign interrupts that work, which may give no further sign. */
const WORK_MS = 5;
const RETRY_MS = 100;

export class Pairs {
  readonly found = new Map<Mechanism, Set<FaultName>>();
  readonly #world: World;
  readonly #activeUntilMs = new Map<FaultName, number>();
  readonly #workedAtMs = new Map<Mechanism, number>();
  #awaited: readonly { readonly mechanism: Mechanism; readonly task: () => void }[] = [];
  #striking: { readonly kind: FaultName; hasActed: boolean } | undefined;

  constructor(world: World, paths: Paths) {
    this.#world = world;
    world.observe((event) => this.#hear(event));
    paths.visited = (path) => {
      const mechanism = SIGNS[path as Path];
      // Streams also refill a wiped disk, which is no rebalancing.
      if (mechanism === undefined || (mechanism === 'rebalancing' && !this.#isMoving())) return;
      this.#worked(mechanism);
    };
  }

  /** Runs `strike`, notes for how long it is active, and returns whether it changed anything. */
  strike(kind: FaultName, strike: () => void): boolean {
    const striking = (this.#striking = { kind, hasActed: false });
    strike();
    this.#striking = undefined;
    return striking.hasActed;
  }

  /** Calls `hit` just after a sign of `mechanism`, and after later signs until it returns true. */
  whenAtWork(mechanism: Mechanism, hit: () => boolean): void {
    const task = (): void => {
      if (!hit()) this.#world.clock.schedule(() => this.whenAtWork(mechanism, hit), RETRY_MS);
    };
    this.#awaited = [...this.#awaited, { mechanism, task }];
  }

  /** Call it when the faults end. */
  end(): void {
    this.#activeUntilMs.clear();
  }

  #hear(event: SimEvent): void {
    const striking = this.#striking;
    if (striking === undefined || (event.type !== 'said' && event.type !== 'lasts')) return;
    const { kind } = striking;
    striking.hasActed = true;
    const { nowMs } = this.#world.clock;
    const untilMs = nowMs + Math.max(AFTERMATH_MS, event.type === 'lasts' ? event.ms : 0);
    this.#activeUntilMs.set(kind, Math.max(untilMs, this.#activeUntilMs.get(kind) ?? 0));
    for (const [mechanism, atMs] of this.#workedAtMs) {
      if (nowMs - atMs <= WORK_MS) this.#add(mechanism, kind);
    }
  }

  #worked(mechanism: Mechanism): void {
    const { clock } = this.#world;
    this.#workedAtMs.set(mechanism, clock.nowMs);
    for (const [kind, untilMs] of this.#activeUntilMs) {
      if (clock.nowMs < untilMs) this.#add(mechanism, kind);
    }
    // One strike for each sign, since several at once would mostly undo each other.
    const next = this.#awaited.find((each) => each.mechanism === mechanism);
    if (next === undefined) return;
    this.#awaited = this.#awaited.filter((each) => each !== next);
    clock.schedule(next.task, 0);
  }

  #add(mechanism: Mechanism, kind: FaultName): void {
    this.found.set(mechanism, (this.found.get(mechanism) ?? new Set()).add(kind));
  }

  #isMoving(): boolean {
    return this.#world.hosts.some(
      ({ node }) => node !== undefined && node.ringView.moving().length > 0,
    );
  }
}
