/**
 * Keeps the nodes of a seed around the limit of their cache, and judges what they evict and refuse
 * (RULES A28). An eviction joins the changes of its key as a delete, so the checks of typed keys
 * find one that takes a later write, or that undoes a DEL.
 */
import { isCacheFull } from '../../core/base/errors.ts';
import { keyOfText, showKey } from '../../core/base/ids.ts';
import { isDead } from '../../core/record/reap.ts';
import type { PrefixDefaults } from '../../node/requests/coordinator/prefix-defaults.ts';
import type { Random } from '../../ports/random.ts';
import { livingOwners, ownersOf } from '../checkers/checks.ts';
import type { TypedKey } from '../checkers/typed-keys.ts';
import { demand } from '../runtime/invariants.ts';
import { pick } from '../runtime/random.ts';
import { keyOfLabel } from '../world/key-labels.ts';
import type { Host } from '../world/world.ts';
import { SIDE_PREFIX } from './side-workload.ts';
import type { SideDependencies } from './side-workload.ts';
import type { Stepper } from './stepper.ts';

export const CACHE_PREFIX = `${SIDE_PREFIX}cache`;
export const CACHE_DEFAULTS: PrefixDefaults = [{ prefix: keyOfText(CACHE_PREFIX), evicts: true }];
/** No run comes near this limit, with which every node starts. */
export const AMPLE_BYTES = 2 ** 30;

/** A node's limit is set so that it has used one of these shares: below each level, or above it. */
const SHARES = [0.5, 0.5, 0.5, 0.85, 0.92, 0.97, 1.02, 1.2];
const PAUSE_MS_MAX = 1500;
/** In this share of the pauses, a node's file has grown into the free-space floor of its disk. */
const FRAGMENTED_SHARE = 0.1;
const CACHED_SHARE = 2 / 3;

export class Evictions {
  readonly #dependencies: SideDependencies;
  readonly #random: Random;
  /** All typed keys of the run, cached or not. */
  readonly #keys: readonly TypedKey[];
  #isEnding = false;

  constructor(dependencies: SideDependencies, keys: readonly TypedKey[]) {
    this.#dependencies = dependencies;
    this.#random = dependencies.world.random('evictions');
    this.#keys = keys;
  }

  /** Whether the next key is cached. */
  drawsCached(): boolean {
    return this.#random.fraction() < CACHED_SHARE;
  }

  start(): void {
    const { world, judge, count } = this.#dependencies;
    world.observe((event) => {
      if (event.type === 'said' && event.text.includes(' delete.evicted ')) {
        judge.check(() => this.#evicted(event.text));
      }
      if (event.type !== 'answered' || event.reply.type !== 'failed') return;
      if (!isCacheFull(event.reply)) return;
      const isForDisk = event.reply.message.includes('replica.freeBytesMin');
      count(isForDisk ? 'cache refused for its disk' : 'full cache refused');
      const key = 'key' in event.request ? showKey(event.request.key!) : '';
      const why = (): string => `${event.host.id} refuses it for a full cache`;
      judge.check(() => demand(key.includes(CACHE_PREFIX), 'only the cache gives way', key, why));
    });
    this.#keepResizing();
  }

  end(): void {
    this.#isEnding = true;
    for (const host of this.#dependencies.world.hosts) {
      setLimit(host, AMPLE_BYTES);
      setFragmented(host, false);
    }
  }

  /** Half of the seeds end with a limit that leaves no cached key. The others check their values. */
  settle(stepper: Stepper): void {
    const { world } = this.#dependencies;
    if (this.#random.fraction() < 0.5) return;
    const isLeft = ({ name }: TypedKey): boolean => {
      const living = livingOwners(world, name);
      // The last living owner of several gets no confirmation.
      if (
        !name.startsWith(CACHE_PREFIX) ||
        living.length < Math.min(2, ownersOf(world, name).length)
      )
        return false;
      return living.some(({ node, clock }) => {
        const record = node!.recordOf(keyOfLabel(name));
        return record !== undefined && !isDead(record, clock.wallMs());
      });
    };
    world.say('all cached keys must go');
    for (const host of world.hosts) setLimit(host, 1);
    stepper.advanceUntil(
      'all cached keys are evicted',
      () => !this.#keys.some(isLeft),
      () => `, such as ${this.#keys.find(isLeft)!.name}`,
    );
    this.end();
  }

  #keepResizing(): void {
    if (this.#isEnding) return;
    const { world } = this.#dependencies;
    const common = pick(this.#random, [...SHARES, undefined, undefined, undefined]);
    for (const host of world.hosts) {
      const share = common ?? pick(this.#random, SHARES);
      if (host.node !== undefined) setLimit(host, Math.ceil(host.node.cache.usedBytes / share));
      setFragmented(host, this.#random.fraction() < FRAGMENTED_SHARE);
    }
    world.clock.schedule(() => this.#keepResizing(), this.#random.fraction() * PAUSE_MS_MAX);
  }

  /** `line` is logged as soon as the node has written its delete. Throws InvariantBroken. */
  #evicted(line: string): void {
    const { world, count } = this.#dependencies;
    count('cached key evicted');
    const key = this.#keys.find(
      ({ name }) =>
        name.startsWith(CACHE_PREFIX) && line.includes(JSON.stringify(showKey(keyOfLabel(name)))),
    );
    demand(key !== undefined, 'only the cache gives way', '', () => line);
    const { id, node, clock } = world.hosts.find((host) => line.startsWith(`${host.id} `))!;
    const record = node!.recordOf(keyOfLabel(key!.name));
    const isDeleted = record !== undefined && isDead(record, clock.wallMs());
    demand(isDeleted, 'evictions are deletes', key!.name, () => `${id} holds no tombstone`);
    const { nowMs } = world.clock;
    key!.changes.push({
      id: key!.changes.length,
      kind: 'delete',
      isPlain: false,
      expiresAt: Infinity,
      startedMs: nowMs,
      endedMs: nowMs,
      beginByMs: nowMs,
      // It is lost if the node dies now.
      outcome: 'unknown',
      durable: [],
      saw: undefined,
    });
  }
}

/** The file's free pages keep the node above its floor. The fault `full-disk` takes precedence. */
const setFragmented = ({ config, disk: { faults } }: Host, isFragmented: boolean): void => {
  const floorBytes = config?.replica.freeBytesMin ?? 0;
  if (faults.freeBytes === faults.scatteredBytes) faults.freeBytes = 2 ** 40;
  delete faults.scatteredBytes;
  if (isFragmented && floorBytes > 0 && faults.freeBytes > floorBytes)
    faults.freeBytes = faults.scatteredBytes = 0.9 * floorBytes;
};

/** This bypasses the least value that an operator may set, which no run would reach. */
const setLimit = ({ config }: Host, bytes: number): void => {
  if (config !== undefined) Object.assign(config.replica, { evictBytes: Math.max(1, bytes) });
};
