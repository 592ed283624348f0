/** The operator of a simulated cluster with strong keys: adds their prefix, and recovers them. */
import { bytesOfString } from '../../core/base/ids.ts';
import type { Random } from '../../ports/random.ts';
import type { AdminRequest } from '../../wire/client-messages.ts';
import { servingHosts } from '../checkers/checks.ts';
import { demand } from '../runtime/invariants.ts';
import { itemOfKey } from '../../wire/fields.ts';
import { keyOfLabel } from '../world/key-labels.ts';
import type { Host } from '../world/world.ts';
import { STRONG_PREFIX } from './side-workload.ts';
import type { SideDependencies } from './side-workload.ts';
import type { Stepper } from './stepper.ts';

type Recovery = {
  readonly recovered: boolean;
  readonly waitingFor: readonly string[];
  readonly shards: readonly { readonly partition: number }[];
};

const ADD_POLL_MS = 150;
const RECOVER_POLL_MS = 6000;
const RECOVER_RETRY_MS = 1000;

export class StrongOperator {
  /** The partitions whose keys may have lost writes (RULES S8), and when that was asked for. */
  readonly recoveredMs = new Map<number, number>();
  /** Whether the prefix is known to be strong. */
  isStrong: boolean;
  readonly #dependencies: SideDependencies;
  readonly #random: Random;
  #duty: 'add' | 'recover' | 'none' = 'add';
  #isAllWell = false;

  constructor(dependencies: SideDependencies) {
    this.#dependencies = dependencies;
    this.#random = dependencies.world.random('strong operator');
    this.isStrong = dependencies.scenario.strong === 'founded';
  }

  /** Asks one node for the prefix until it is strong, and another if that node goes. */
  add(asked?: Host): void {
    if (this.isStrong || this.#duty !== 'add') return;
    const { world, count } = this.#dependencies;
    const host = asked?.node?.state === 'serving' ? asked : this.#anyHost();
    this.#ask<{ state: string }>(
      host,
      'strong.add',
      { prefix: bytesOfString(STRONG_PREFIX) },
      ({ state }) => {
        if (state !== 'strong' || this.isStrong) return;
        this.isStrong = true;
        count('prefix made strong');
      },
    );
    world.clock.schedule(() => this.add(host), ADD_POLL_MS);
  }

  /** From now on, recovers whatever the nodes say has lost its majority. */
  keepRecovering(): void {
    this.#duty = 'recover';
    this.#dependencies.world.clock.schedule(() => {
      if (this.#duty !== 'recover') return;
      this.recover();
      this.keepRecovering();
    }, RECOVER_POLL_MS);
  }

  /** `key`: one whose rows are damaged at a majority. */
  recover(key?: string): void {
    const { world, scenario, history, judge, count } = this.#dependencies;
    const args = { confirmed: true, ...(key !== undefined && { key: itemOfKey(keyOfLabel(key)) }) };
    const { nowMs } = world.clock;
    this.#ask<Recovery>(
      this.#anyHost(),
      'strong.recover',
      args,
      ({ recovered, shards, waitingFor }) => {
        this.#isAllWell = shards.length + waitingFor.length === 0;
        const partitions = shards.map(({ partition }) => partition);
        // A recovery skips a partition while one of its acceptors is down (S8).
        const isSkipped = key !== undefined && !partitions.includes(world.partitionOf(key));
        if (isSkipped && waitingFor.length > 0) {
          world.clock.schedule(() => this.recover(key), RECOVER_RETRY_MS);
        }
        if (!recovered) return;
        world.say(`operator recovers the strong keys of partitions ${partitions.join()}`);
        count('strong keys recovered');
        for (const each of partitions)
          this.recoveredMs.set(each, this.recoveredMs.get(each) ?? nowMs);
        const losses = history.losses.filter(({ of }) => of === 'disk').length + world.damagedRows;
        // With three acceptors or more, it takes two losses. The first epochs need all members (S2).
        const hasThree = scenario.n === 3 && scenario.founders >= 3 && !scenario.layout;
        const tolerated = hasThree && this.isStrong ? 1 : 0;
        judge.check(() =>
          demand(losses > tolerated, 'strong keys return', '', () => `after ${losses} losses`),
        );
      },
    );
  }

  /** Waits until every partition has a majority, also those without keys. Throws InvariantBroken. */
  finish(stepper: Stepper): void {
    this.#isAllWell = false;
    this.recover();
    stepper.advanceUntil('all strong keys have a majority', () => this.#isAllWell);
    this.#duty = 'none';
  }

  #anyHost(): Host | undefined {
    const hosts = servingHosts(this.#dependencies.world);
    return hosts[Math.floor(this.#random.fraction() * hosts.length)];
  }

  #ask<Result>(
    host: Host | undefined,
    command: string,
    args: AdminRequest['args'],
    then: (result: Result) => void,
  ): void {
    if (host === undefined) return;
    const request = { type: 'admin', command, args, timeoutMs: 5000 } as const;
    this.#dependencies.world.ask(host, request, (reply) => {
      if ('result' in reply) then(reply.result as Result);
    });
  }
}
