/**
 * Simulates a client that renews short-lived keys, and changes them again where a node has missed
 * the renewal (RULES T1, T2). It inspects the nodes, since repair is too quick for random requests
 * to find such a copy.
 */
import type { Random } from '../../ports/random.ts';
import type { PutRequest } from '../../wire/client-messages.ts';
import { copiesOf, staleCopyCheckOf } from '../checkers/stale-copies.ts';
import type { RenewedKey } from '../checkers/stale-copies.ts';
import type { Change } from '../checkers/typed-keys.ts';
import { EPOCH_MS } from '../runtime/clock.ts';
import { pick } from '../runtime/random.ts';
import type { Host } from '../world/world.ts';
import type { SideDependencies } from './side-workload.ts';
import { DIALECTS } from './typed-commands.ts';
import type { Dialect } from './typed-commands.ts';
import type { KeyWithDialect } from './typed-requests.ts';

/** A planned change is yet to be sent. Without `ttlMs`, an expiry lies beyond the run. */
export type PlannedChange = {
  readonly kind: Change['kind'];
  readonly isPlain?: boolean;
  readonly ttlMs?: number;
  readonly redisHost?: Host | undefined;
  /** The request of a plain change, which by default has no context. */
  readonly request?: PutRequest;
  readonly copyOf?: Change;
};

/** This workload sends the client's changes, and checks its keys in the end. */
export type TypedKeys = {
  isEnding(): boolean;
  newKey(dialect: Dialect): KeyWithDialect;
  send(key: KeyWithDialect, planned: PlannedChange, ended?: (change: Change) => void): void;
};

const KINDS_OF_KEY = [DIALECTS.counter, DIALECTS.set, DIALECTS.map, DIALECTS.sorted, DIALECTS.list];
const PAUSE_MS_MAX = 400;
/** A key is renewed after this share of its lifetime, so that a fault can begin before that. */
const RENEWAL_SHARE = 0.7;
const LOOK_INTERVAL_MS = 10;

export class Renewals {
  readonly #dependencies: SideDependencies;
  readonly #keys: TypedKeys;
  readonly #random: Random;

  constructor(dependencies: SideDependencies, keys: TypedKeys) {
    this.#dependencies = dependencies;
    this.#keys = keys;
    this.#random = dependencies.world.random('renewals');
  }

  keepRenewing(): void {
    const keys = this.#keys;
    const key = keys.newKey(pick<Dialect>(this.#random, KINDS_OF_KEY));
    const ttlMs = this.#dependencies.scenario.ttlMsMax / pick(this.#random, [1, 2]);
    keys.send(key, { kind: 'add' }, (add) =>
      keys.send(key, { kind: 'expire', ttlMs }, (expiry) => {
        if (expiry.outcome === 'applied')
          this.#after(RENEWAL_SHARE * ttlMs, () => this.#renew(key, add, expiry));
      }),
    );
    this.#after(this.#random.fraction() * PAUSE_MS_MAX, () => this.keepRenewing());
  }

  #renew(key: KeyWithDialect, add: Change, expiry: Change): void {
    this.#keys.send(key, { kind: 'touch' }, (renewal) => {
      const leftMs = expiry.expiresAt - EPOCH_MS - renewal.endedMs;
      const kind = pick(this.#random, ['add', 'add', 'delete'] as const);
      this.#after(Math.max(0, leftMs) + LOOK_INTERVAL_MS, () =>
        this.#changeStaleCopy({ ...key, add, expiry, renewal }, kind),
      );
    });
  }

  /** A delete is sent at once. An add waits until the renewal is in reach of a stale copy. */
  #changeStaleCopy(key: KeyWithDialect & RenewedKey, kind: 'add' | 'delete'): void {
    const { world, judge, count } = this.#dependencies;
    const [stale, renewed] = [copiesOf(world, key, 'expiry'), copiesOf(world, key, 'renewal')];
    if (stale.length === 0 || renewed.length === 0) return;
    const host = world.hostOf(pick(this.#random, stale));
    if (kind === 'add' && renewed.every((id) => host.node!.ringView.healthOf(id) === 'down'))
      return this.#after(LOOK_INTERVAL_MS, () => this.#changeStaleCopy(key, kind));
    count('change of a copy that missed a renewal');
    const check = staleCopyCheckOf(world, key);
    this.#keys.send(key, { kind, redisHost: host }, (change) => judge.check(() => check(change)));
  }

  #after(delayMs: number, then: () => void): void {
    this.#dependencies.world.clock.schedule(() => {
      if (!this.#keys.isEnding()) then();
    }, delayMs);
  }
}
