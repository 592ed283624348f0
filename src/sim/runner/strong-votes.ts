/** Checks that every partition regains all its acceptors once the faults end, while clients read. */
import { bytesOfString, keyOfText } from '../../core/base/ids.ts';
import type { StrongKeyReport } from '../../node/features/strong/strong-commands.ts';
import { ownersOf, servingHosts } from '../checkers/checks.ts';
import { epochChangesAt } from '../world/strong-faults.ts';
import type { Host, World } from '../world/world.ts';
import { STRONG_PREFIX } from './side-workload.ts';
import type { Stepper } from './stepper.ts';

const READ_INTERVAL_MS = 130;
const READ_TIMEOUT_MS = 100;

export class StrongVotes {
  readonly #world: World;
  #isChecked = false;
  #reads = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** Until the check, reads at every node whenever a vote is missing: load must not keep it away. */
  keepReading(): void {
    if (this.#isChecked) return;
    const hosts = servingHosts(this.#world);
    if (hosts.some(({ node }) => node!.status().votes!.missing > 0)) {
      const keys = this.#keysOfPartitions();
      const key = keyOfText(keys[this.#reads++ % keys.length]!);
      const request = { type: 'get', key, strict: false, timeoutMs: READ_TIMEOUT_MS } as const;
      for (const host of hosts) this.#world.ask(host, request, () => undefined);
    }
    this.#world.clock.schedule(() => this.keepReading(), READ_INTERVAL_MS);
  }

  /** Throws InvariantBroken unless all living owners come to vote, and nobody else. */
  check(stepper: Stepper): void {
    const keys = this.#keysOfPartitions();
    const faults = (): readonly string[] =>
      servingHosts(this.#world).flatMap((host) =>
        keys.flatMap((key) => this.#faultAt(host, key) ?? []),
      );
    stepper.advanceUntil(
      'every partition has all its acceptors',
      () => faults().length === 0,
      () => `(${faults().join('; ')})`,
    );
    this.#checkChangesEnd(stepper);
    this.#isChecked = true;
  }

  /** A change that never ends does no harm until its partition needs the next one. */
  #checkChangesEnd(stepper: Stepper): void {
    const hosts = servingHosts(this.#world);
    const before = new Set(hosts.flatMap(epochChangesAt));
    const pending = (): readonly string[] =>
      hosts.flatMap((host) =>
        epochChangesAt(host)
          .filter((change) => before.has(change))
          .map(({ kind, shard }) => `${kind} of ${shard} at ${host.id}`),
      );
    stepper.advanceUntil(
      'each change of acceptors ends',
      () => pending().length === 0,
      () => `(${pending().join('; ')})`,
    );
  }

  #faultAt(host: Host, key: string): string | undefined {
    const world = this.#world;
    const owners = ownersOf(world, key, host);
    if (!owners.includes(host.id) || !host.node!.isStrong(keyOfText(key))) return undefined;
    const report = reportOf(host, key);
    if (report === undefined) return `${host.id} does not explain ${key}`;
    const { site, epoch, acceptors, standing } = report;
    if (site !== host.node!.ringView.siteNameOf(host.id)) return undefined;
    // A dead node gets no new place, so the next epoch waits until it is removed (RULES S6).
    if (owners.some((id) => world.hostOf(id).gone && !acceptors.includes(id))) return undefined;
    const areOwners = acceptors.toSorted().join() === owners.toSorted().join();
    if (areOwners && standing === 'voting') return undefined;
    return `partition ${world.partitionOf(key)}, epoch ${epoch} of ${acceptors.join()}: ${host.id} is ${standing}`;
  }

  /** One strong key in each partition. No client writes them. */
  #keysOfPartitions(): readonly string[] {
    const { partitions } = servingHosts(this.#world)[0]!.node!.ringView.inForce;
    const keys = new Map<number, string>();
    for (let at = 0; keys.size < partitions; at++) {
      const key = `${STRONG_PREFIX}-unwritten${at}`;
      keys.set(this.#world.partitionOf(key), key);
    }
    return [...keys.values()];
  }
}

/** A node answers this command within the call. */
const reportOf = ({ node }: Host, key: string): StrongKeyReport | undefined => {
  const args = { key: bytesOfString(key) };
  let report: StrongKeyReport | undefined;
  node!.handler.handle(
    { type: 'admin', command: 'strong.explain', args, timeoutMs: 1000 },
    (reply) => {
      if ('result' in reply) report = (reply.result as { strong?: StrongKeyReport }).strong;
    },
  );
  return report;
};
