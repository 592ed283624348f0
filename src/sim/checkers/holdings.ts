/**
 * Checks, during the faults, what all nodes together hold, including the disks of dead ones: every
 * acknowledged write must be somewhere, and no strict read may be able to miss a strict write.
 */
import { bytesOfKey, keyOfText } from '../../core/base/ids.ts';
import { partitionOf } from '../../core/ring/ring.ts';
import type { RecordOfKey } from '../../core/record/record.ts';
import { decodeStored, recordKey } from '../../node/storage/rows/stored.ts';
import { recordThroughLog } from '../../node/storage/log/write-log.ts';
import type { Digest } from '../../ports/digest.ts';
import { namesIn, servingHosts } from './checks.ts';
import type { History, WriteFate } from '../world/history.ts';
import { demand } from '../runtime/invariants.ts';
import type { RingsSeen } from './rings-seen.ts';
import type { Scenario } from '../world/scenario.ts';
import { lastingSites } from '../world/sites.ts';
import { PARTITIONS } from '../world/world.ts';
import type { Host, World } from '../world/world.ts';

/** A node that has seen all others for this many seconds has heard how far its disk once was. */
const TOLD_AFTER = 3;

export type HoldingsParts = {
  readonly world: World;
  readonly scenario: Scenario;
  readonly history: History;
  readonly digest: Digest;
  readonly rings: RingsSeen;
};

export class Holdings {
  readonly #parts: HoldingsParts;
  /** Of nodes with a rolled-back disk: how many seconds in a row they have seen all others. */
  readonly #together = new Map<Host, number>();

  constructor(parts: HoldingsParts) {
    this.#parts = parts;
  }

  /** Throws InvariantBroken. */
  check(): void {
    const { world, scenario } = this.#parts;
    // A node that is stopping no longer answers for what it holds.
    if (world.hosts.some(({ node }) => node?.state === 'draining' || node?.state === 'stopped')) {
      return;
    }
    for (const host of world.hosts) if (host.isRolledBack) this.#lookAround(host);
    for (const key of scenario.keys) this.#checkKey(key);
  }

  /** A rolled-back disk does not show it: nothing is promised until other nodes have told. */
  #lookAround(host: Host): void {
    const view = host.node?.ringView;
    const seesAll = view?.nodes().every((node) => view.healthOf(node) === 'healthy') === true;
    const seconds = seesAll ? (this.#together.get(host) ?? 0) + 1 : 0;
    this.#together.set(host, seconds);
    host.isRolledBack = seconds < TOLD_AFTER;
  }

  /** What a power loss now would leave of a key. */
  onPlatter({ disk }: Host, key: string): RecordOfKey | undefined {
    const { digest } = this.#parts;
    const name = keyOfText(key);
    const position = digest.md5(bytesOfKey(name));
    const at = recordKey(partitionOf(position, PARTITIONS), position, name);
    const row = recordThroughLog(disk.platter, digest, at);
    const found = row === undefined ? 'corrupt' : decodeStored(digest, row, at);
    return found === 'corrupt' ? undefined : found.record;
  }

  #checkKey(key: string): void {
    const { world, history } = this.#parts;
    const writes = history.ofKey(key).filter(({ outcome }) => outcome === 'applied');
    if (writes.length === 0) return;
    const held = world.hosts
      .filter(({ gone, node }) => !gone && node?.state !== 'removed')
      .map((host) => host.node?.recordOf(keyOfText(key)) ?? this.onPlatter(host, key));
    const there = namesIn(held, history);
    const past = history.pastOf(there);
    for (const write of writes) {
      if (past.has(write.name) || history.isForgiven(write)) continue;
      demand(
        history.isAccountedFor(write, there),
        'no acknowledged write lost',
        key,
        () => `${write.name} is nowhere; there is ${there.join() || 'nothing'}`,
      );
    }
    for (const site of this.#parts.rings.sitesEver()) this.#checkOverlap(key, writes, site);
  }

  /**
   * C4: of the owners that may answer reads, fewer than R lack what W owners of their site acknowledged,
   * or those of any site before theirs was added (E5).
   */
  #checkOverlap(key: string, writes: readonly WriteFate[], site: string): void {
    const { history, scenario, rings, world } = this.#parts;
    if (scenario.limits === 'tiny') return;
    const { defaultR: r, defaultW: w } = scenario.config;
    const isOwed = (write: WriteFate): boolean => {
      const acks = write.acks.filter((node) => world.hostOf(node).site === site);
      const isEarlier = write.endedMs < (world.siteAddedMs.get(site) ?? 0);
      // A second added site may be filled from the first, which nothing obliges to be up to date.
      const isOfOnlySite = world.siteAddedMs.size === 1 && lastingSites(world).length === 1;
      // A site that is added under the name of one that has gone is a new site.
      return isEarlier ? isOfOnlySite && world.sitesGivenUp.size === 0 : acks.length >= w;
    };
    const strict = writes
      .filter((write) => write.strict && write.w >= w && isOwed(write))
      .filter((write) => !history.isForgiven(write) && !this.#isLeftToLeavers(write, site));
    // C9: owners that have not heard of the last step may lack what was acknowledged after it.
    if (strict.length === 0 || rings.in(site).isLastStepUnheard(key)) return;
    const owners = rings.in(site).ownersNow(key);
    const ownersEver = rings.in(site).ownersEver(key);
    const ownersMost = Math.max(...ownersEver.map(({ length }) => length));
    const readable = servingHosts(world).filter(({ id, node, isRolledBack }) => {
      if (isRolledBack) return false;
      const view = node!.ringView;
      const { partition } = view.placeOf(keyOfText(key));
      const isOwner = owners.includes(id) && view.inForce.table[partition]?.includes(id) === true;
      return isOwner && !node!.incomplete().includes(partition);
    });
    const pasts = readable.map(({ node }) => {
      const there = namesIn([node!.recordOf(keyOfText(key))], history);
      return { there, past: history.pastOf(there) };
    });
    for (const write of strict) {
      const lacking = pasts.filter(
        ({ there, past }) => !past.has(write.name) && !history.isAccountedFor(write, there),
      );
      // C9: a copy at an owner that was dropped without a successor is not made up for. One stays (C5).
      const dropped = write.acks.filter((node) => !owners.includes(node)).length;
      const copies = Math.max(1, w - Math.min(dropped, ownersMost - owners.length));
      demand(
        lacking.length < Math.max(r, owners.length - copies + 1),
        'quorums overlap',
        key,
        () => `${lacking.length} complete owners of ${owners.join()} lack ${write.name}`,
      );
    }
  }

  /** C9: leavers were dropped without successors, and the owners that kept the write lost their disks. */
  #isLeftToLeavers(write: WriteFate, site: string): boolean {
    const { history, rings } = this.#parts;
    const lists = rings.in(site).ownersEver(write.key);
    const most = Math.max(...lists.map(({ length }) => length));
    return lists.some((owners) => {
      const kept = write.acks.filter((node) => owners.includes(node));
      const isLost = kept.every((node) => history.mayHaveLost(node, write, 'disk'));
      return owners.length < most && kept.length > 0 && isLost;
    });
  }
}
