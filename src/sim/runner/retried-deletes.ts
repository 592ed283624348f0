/**
 * Simulates a client that deletes a typed key with the context of a read, and then writes it again.
 * Delayed copies of the delete arrive among those writes, and must remove none (RULES T12).
 */
import { hexOf, putId } from '../../core/base/ids.ts';
import { hasSeen } from '../../core/record/seen-puts.ts';
import type { Random } from '../../ports/random.ts';
import type { PutRequest } from '../../wire/client-messages.ts';
import type { Change } from '../checkers/typed-keys.ts';
import { EPOCH_MS } from '../runtime/clock.ts';
import { pick } from '../runtime/random.ts';
import { keyOfLabel } from '../world/key-labels.ts';
import type { Host } from '../world/world.ts';
import type { TypedKeys } from './renewals.ts';
import type { SideDependencies } from './side-workload.ts';
import { DIALECTS } from './typed-commands.ts';
import type { Dialect } from './typed-commands.ts';
import type { KeyWithDialect, TypedRequests } from './typed-requests.ts';

const KINDS_OF_KEY = [DIALECTS.counter, DIALECTS.set, DIALECTS.map, DIALECTS.sorted, DIALECTS.list];
const PAUSE_MS_MAX = 1500;
const CLIENT_SKEWS_MS = [0, -500, 2500];
/** With tiny limits, a record forgets the delete's id after three of these writes. */
const WRITES = 6;
const COPY_CHANCE = 0.4;

type Deleted = {
  readonly key: KeyWithDialect;
  readonly request: PutRequest;
  readonly deletion: Change;
};

export class RetriedDeletes {
  readonly #dependencies: SideDependencies;
  readonly #keys: TypedKeys;
  readonly #requests: TypedRequests;
  readonly #random: Random;
  /** By the name of the key: each actor that any stored record has listed. */
  readonly #actors = new Map<string, Set<string>>();

  constructor(dependencies: SideDependencies, keys: TypedKeys, requests: TypedRequests) {
    this.#dependencies = dependencies;
    this.#keys = keys;
    this.#requests = requests;
    this.#random = dependencies.world.random('retried deletes');
  }

  keepDeleting(): void {
    const { world, scenario } = this.#dependencies;
    if (this.#keys.isEnding()) return;
    const key = this.#keys.newKey(pick<Dialect>(this.#random, KINDS_OF_KEY));
    this.#actors.set(key.name, new Set());
    const read = { key: keyOfLabel(key.name), strict: false, timeoutMs: scenario.timeoutMs };
    this.#keys.send(key, { kind: 'add' }, () =>
      world.ask(this.#requests.anyHost(), { type: 'get', typed: true, ...read }, (reply) => {
        if (reply.type === 'value' && reply.state === 'found') this.#delete(key, reply.context);
      }),
    );
    world.clock.schedule(() => this.keepDeleting(), this.#random.fraction() * PAUSE_MS_MAX);
  }

  /** Call when `host` may hold a new record of the key `name`. */
  look({ node }: Host, name: string): void {
    const actors = this.#actors.get(name);
    if (actors === undefined) return;
    for (const { actor } of node?.recordOf(keyOfLabel(name))?.vector ?? []) actors.add(actor);
  }

  mayBeTruncated(name: string): boolean {
    const { vectorEntriesMax } = this.#dependencies.scenario.config.replica.record;
    return (this.#actors.get(name)?.size ?? 0) > vectorEntriesMax;
  }

  #delete(key: KeyWithDialect, context: Uint8Array): void {
    const { world, scenario } = this.#dependencies;
    const random = this.#random;
    if (this.#keys.isEnding()) return;
    const request: PutRequest = {
      type: 'put',
      key: keyOfLabel(key.name),
      value: 'tombstone',
      contexts: [context],
      putId: putId(hexOf(random.bytes(8))),
      writtenAt: EPOCH_MS + Math.floor(world.clock.nowMs) + pick(random, CLIENT_SKEWS_MS),
      attempt: 1,
      mode: pick(random, ['causal', 'last-write-wins'] as const),
      strict: false,
      timeoutMs: scenario.timeoutMs,
    };
    this.#keys.send(key, { kind: 'delete', isPlain: true, request }, (deletion) => {
      if (deletion.outcome !== 'refused') this.#write({ key, request, deletion }, WRITES);
    });
  }

  #write(deleted: Deleted, left: number): void {
    if (left === 0 || this.#keys.isEnding()) return;
    this.#keys.send(deleted.key, { kind: 'add' }, (add) => {
      // Only the first write can have overwritten the delete so far. Later ones tell what they saw.
      const isBuiltOnDelete =
        left === WRITES
          ? this.#isOverwritten(deleted.request)
          : add.saw?.added.some((id) => deleted.key.changes[id]!.builtOn !== undefined);
      if (isBuiltOnDelete) add.builtOn = deleted.deletion;
      if (this.#random.fraction() < COPY_CHANCE) this.#sendCopy(deleted);
      this.#write(deleted, left - 1);
    });
  }

  #isOverwritten(request: PutRequest): boolean {
    return this.#dependencies.world.hosts.some(({ node }) => {
      const record = node?.recordOf(request.key);
      return record !== undefined && hasSeen(record.seen, request.putId);
    });
  }

  /** The delayed copy may be the first attempt, which a retry has overtaken. */
  #sendCopy({ key, request, deletion }: Deleted): void {
    if (this.#keys.isEnding()) return;
    this.#dependencies.count('delete retried late');
    const copy = { ...request, attempt: pick(this.#random, [1, 2]) };
    this.#keys.send(key, { kind: 'delete', isPlain: true, request: copy, copyOf: deletion });
  }
}
