/**
 * The second phase: the faults are over, and every node that can return is running. In bounded time
 * hints must drain, partitions stop moving and replicas become equal; then nothing more may happen.
 */
import { keyOfText, showKey } from '../../core/base/ids.ts';
import type { NodeId, PartitionId } from '../../core/base/ids.ts';
import type { BehindReport, Status } from '../../node/runtime/telemetry/status.ts';
import { decodeStored } from '../../node/storage/rows/stored.ts';
import type { Digest } from '../../ports/digest.ts';
import type { StorageOp } from '../../ports/storage.ts';
import {
  checkConvergence,
  checkHints,
  checkHistory,
  checkIdle,
  checkOwnership,
  checkTrees,
  livingOwners,
  ownersOf,
  rootsAreEqual,
  servingHosts,
} from '../checkers/checks.ts';
import type { FinalValues } from '../checkers/checks.ts';
import { nameIn } from '../world/history.ts';
import type { History } from '../world/history.ts';
import { demand } from '../runtime/invariants.ts';
import { isMember, isWaitedFor, operator } from '../world/moves.ts';
import type { Paths } from '../checkers/paths.ts';
import type { Scenario } from '../world/scenario.ts';
import { hostsOf } from '../world/sites.ts';
import { bringBackGone, giveUpRemoved } from './gone-nodes.ts';
import type { Stepper } from './stepper.ts';
import type { Watchers } from './watchers.ts';
import type { Workload } from './workload.ts';
import type { Host, World } from '../world/world.ts';
import { SCAN_LIMIT_MAX } from '../../wire/client-messages.ts';

/** If the cluster has not settled after this long, an operator removes the dead nodes. */
const OPERATOR_COMES_MS = 15_000;
/** Long enough for the owners to agree on what to forget. */
const FORGETTING_MS = 12_000;
/** By this long after the last hint, lingering coordinators have left their repairs and hints. */
const LINGER_MS = 3000;
/** Enough for a read in calm and the repairs that follow its answer. */
const READ_MS = 1500;
/** Enough for a flush and its commit in calm, also if nodes begin theirs one after another. */
const FLUSH_MS = 1500;

/** Some nodes never come back; each costs the durability budget a disk. */
export const killForGood = (world: World, { leftDead }: Scenario): void => {
  if (world.givenUp > 0) return;
  const all = world.hosts.filter(
    (host) => isMember(world, host) && !world.sitesGivenUp.has(host.site),
  );
  const members = all.filter(({ site }) => site === all[0]!.site);
  for (const host of members.slice(0, Math.min(leftDead, members.length - 2))) {
    world.killForGood(host);
  }
};

export const settle = (
  stepper: Stepper,
  workload: Workload,
  watchers: Watchers,
  scenario: Scenario,
  paths: Paths,
  digest: Digest,
  settleSide: () => void,
): void => {
  const { world } = stepper;
  const { history } = workload;
  const startAll = (): void => {
    for (const host of world.hosts) if (host.node === undefined) world.start(host);
  };
  startAll();
  workload.wrapUp();
  stepper.advanceUntil('the workload ends', () => workload.isDone);
  // A restart that began during the faults may still be draining.
  const isDraining = (): boolean => world.hosts.some(({ node }) => node?.state === 'draining');
  stepper.advanceUntil('draining nodes stop', () => !isDraining());
  startAll();
  const removed = new Set(scenario.removesDead ? removeDead(world, paths) : []);
  const settles = (): void => {
    stepper.advanceWhile(OPERATOR_COMES_MS, () => unrestOf(world, removed) !== '');
    if (unrestOf(world, removed) !== '') {
      for (const id of removeDead(world, paths)) removed.add(id);
    }
    stepper.advanceUntil(
      'hints drain, partitions are complete and where they belong',
      () => unrestOf(world, removed) === '',
      () => unrestOf(world, removed),
    );
  };
  settles();
  settleSide();
  stepper.advance(LINGER_MS);
  // A membership change made in the last moment of the faults may have spread only now, and the
  // sweep of expired keys may have left a hint for a dead node.
  settles();
  checkHints(world);
  checkOwnership(world);
  // Before a read repairs anything.
  if (scenario.hintsOnly) checkConvergence(world, scenario.keys);
  // Still without reads, anti-entropy must repair whatever else was lost.
  stepper.advanceUntil('owners become equal', () => rootsAreEqual(world));
  stepper.advanceUntil(
    'no node is behind',
    () => behindIn(world).length === 0,
    () => JSON.stringify(behindIn(world)),
  );
  giveUpRemoved(stepper);
  if (scenario.forgets) {
    forgetSome(stepper, workload, scenario);
    stepper.advance(FORGETTING_MS);
    stepper.advanceUntil('owners become equal again', () => rootsAreEqual(world));
  }
  bringBackGone(stepper, paths);
  watchers.finish(stepper);
  const readFromMs = earliestMs(world);
  const values = readAll(stepper, scenario, (key, found) => workload.checkFinal(key, found));
  checkHistory(world, scenario, history, values);
  watchers.check(values);
  checkConvergence(world, scenario.keys);
  scanAll(stepper, scenario, history, { values, readFromMs });
  checkAtRest(stepper, scenario, digest);
};

/** A node that is dead for good stays behind until it is removed. */
const behindIn = (world: World): readonly BehindReport[] =>
  servingHosts(world)
    .flatMap(({ node }) => node!.status().behind)
    .filter(({ node }) => !world.hostOf(node).gone);

/** Nothing stays unwritten, and no record changes any more, even if all keys are read again. */
const checkAtRest = (stepper: Stepper, scenario: Scenario, digest: Digest): void => {
  const { world } = stepper;
  let written = 0;
  world.observe((event) => {
    if (event.type !== 'committed' || event.host.node?.state !== 'serving') return;
    // Other tables may change: a node removed by mistake may report only now that it has left.
    const ops = event.ops.filter(({ table }) => table === 'records' || table === 'hints');
    if (!ops.every((op) => holdsExpired(op, digest))) written += 1;
  });
  // The sweep for expired values may just have run. Any other change counts as written.
  stepper.advanceWhile(FLUSH_MS, () =>
    world.hosts.some(({ node }) => node !== undefined && node.status().buffered > 0),
  );
  checkIdle(world);
  checkTrees(world);
  // Owners that forget deletes write as well: a write would not prove that a read caused it.
  if (scenario.forgets) return;
  readAll(stepper, scenario);
  demand(written === 0, 'idle', '', () => 'a read of a converged key wrote something');
};

/** Nodes drop the bytes of expired values on a schedule of their own, whether anybody reads or not. */
const holdsExpired = (op: StorageOp, digest: Digest): boolean => {
  if (op.type !== 'put' || op.table !== 'records') return false;
  const stored = decodeStored(digest, op.value, op.key);
  return stored !== 'corrupt' && stored.record.siblings.some(({ value }) => value === 'expired');
};

/** Deletes some keys; they must be forgotten unless a node that may bring them back is awaited. */
const forgetSome = (stepper: Stepper, workload: Workload, { limits }: Scenario): void => {
  const { world } = stepper;
  let deleted: readonly string[] | undefined;
  workload.deleteSome((keys) => (deleted = keys));
  stepper.advanceUntil('the last deletes end', () => deleted !== undefined);
  const isWaitingFor = (): boolean =>
    servingHosts(world).some(({ node }) => {
      const { inForce: ring } = node!.ringView;
      const mayReturn = ring.removed.some(({ how }) => how === 'may-return');
      const isDead = node!.ringView.members().some(({ id }) => world.hostOf(id).gone);
      return mayReturn || isDead || node!.ringView.leavers().length > 0;
    });
  // A truncated write may stand beside its delete as a false sibling (A6).
  if (limits === 'tiny' || isWaitingFor()) return;
  const left = (): string | undefined =>
    deleted!.find((key) =>
      servingHosts(world).some(({ node }) => node!.recordOf(keyOfText(key)) !== undefined),
    );
  stepper.advanceUntil(
    'deletes are forgotten',
    () => left() === undefined,
    () => `of ${left()}`,
  );
};

/** Stops every node cleanly; no timer and no unwritten change may be left. */
export const stopAll = (stepper: Stepper): void => {
  const { world } = stepper;
  const stopped = new Set<string>();
  for (const { id, node } of world.hosts) node?.stop(() => stopped.add(id));
  stepper.advanceUntil('the nodes stop', () =>
    world.hosts.every(({ id, node }) => node === undefined || stopped.has(id)),
  );
  stepper.advance(100);
  for (const { id, node, clock } of world.hosts) {
    if (node === undefined) continue;
    const { buffered } = node.status();
    demand(
      clock.pending === 0 && buffered === 0,
      'nothing is left running',
      '',
      () => `${id} stopped with ${clock.pending} timers and ${buffered} unwritten changes`,
    );
  }
};

/** Has an operator remove every dead node that others still wait for; returns their ids. */
const removeDead = (world: World, paths: Paths): readonly NodeId[] => {
  const dead = world.hosts.filter((host) => host.gone && isWaitedFor(world, host));
  for (const { id, site } of dead) {
    paths.add('the dead are removed');
    const isSiteDead = hostsOf(world, site).every((host) => host.gone || !isMember(world, host));
    operator(world, 0, isSiteDead ? { type: 'remove-site', site } : { type: 'remove', node: id });
  }
  return dead.map(({ id }) => id);
};

/** What still has to happen, in words; empty if nothing. `removed` must no longer be members. */
const unrestOf = (world: World, removed: ReadonlySet<NodeId>): string => {
  const serving = servingHosts(world);
  for (const { id, node } of serving) {
    const word = unrestAt(world, node!.status());
    if (word !== '') return `${id}: ${word}`;
  }
  const views = serving.map(({ node }) => node!.ringView);
  const members = views.flatMap((view) => view.members().map(({ id }) => id));
  // A node removed by mistake hands over what it holds, too: until then keys may still change.
  const leavers = views.flatMap((view) => [
    ...view.leavers(),
    ...view.inForce.removed.flatMap(({ id, how }) => (how === 'may-return' ? [id] : [])),
  ]);
  const leaver = leavers.find((id) => !world.hostOf(id).gone);
  if (leaver !== undefined) return `${leaver} has not said yet that it left`;
  const stays = members.find((id) => removed.has(id));
  if (stays !== undefined) return `${stays} is still a member`;
  // With N lowered, the dead may be all owners of a partition: nobody reads it until they are removed.
  const areDead = (owners: readonly NodeId[]) => owners.every((id) => world.hostOf(id).gone);
  if (views.some((view) => view.sites().some(({ table }) => table.some(areDead)))) {
    return 'a partition has no living owner';
  }
  const texts = views.map((view) => {
    const sites = view.sites().map(({ members: its, table }) => JSON.stringify([its, table]));
    return sites.toSorted().join();
  });
  return new Set(texts).size === 1 ? '' : 'nodes disagree about members or owners';
};

const unrestAt = (world: World, status: Status): string => {
  const { arriving, departing, moving } = status.transfers;
  if (status.incomplete > 0) return `${status.incomplete} partitions are incomplete`;
  if (arriving + departing + moving > 0) {
    return `${arriving} arriving, ${departing} departing, ${moving} moving`;
  }
  // All hints this node keeps, former members' included, less those for the dead, which may wait.
  let hintsLeft = 0;
  for (const { id, health, hints } of status.nodes) {
    const { gone } = world.hostOf(id);
    if (gone && health !== 'down') return `${id} is dead and ${health}`;
    if (!gone && health !== 'healthy') return `${id} is ${health}`;
    hintsLeft += id === status.node ? hints : gone ? -hints : 0;
  }
  return hintsLeft === 0 ? '' : `${hintsLeft} hints`;
};

/** Per node: more might exceed its cap on coordinators. */
const READS_AT_ONCE = 2;

/** Reads each key from all its living owners, so that read repair makes them equal. */
const readAll = (
  { world, judge }: Stepper,
  { keys }: Scenario,
  found: (key: string, values: readonly Uint8Array[]) => void = () => undefined,
): FinalValues => {
  const values = new Map<string, readonly string[]>();
  const living = servingHosts(world);
  const atOnce = living.length * READS_AT_ONCE;
  for (let at = 0; at < keys.length; at += atOnce) {
    const asked = keys.slice(at, at + atOnce);
    const failures = new Map<string, string>();
    for (const [i, key] of asked.entries()) {
      const host = living[i % living.length]!;
      const r = livingOwners(world, key, host).length;
      world.ask(
        host,
        { type: 'get', key: keyOfText(key), r, strict: true, timeoutMs: 5000 },
        (reply) => {
          if (reply.type === 'value') {
            values.set(key, reply.values.map(nameIn));
            found(key, reply.values);
          } else if (reply.type === 'failed') failures.set(key, reply.message);
        },
      );
    }
    world.clock.advance(READ_MS);
    for (const key of asked) {
      const failure = (): string => failures.get(key) ?? 'no answer';
      demand(values.has(key), 'calm reads succeed', key, failure);
      world.say(`final ${key} = ${values.get(key)!.join()}`);
    }
  }
  if (judge.broken !== undefined) throw judge.broken;
  return values;
};

/** The wall time of the clock that is farthest behind. */
const earliestMs = (world: World): number =>
  Math.min(...servingHosts(world).map(({ clock }) => clock.wallMs()));

/** A scan whose pages never end is given up, and counts as unanswered. */
const SCAN_WAITS_MAX = 20;

/** Scans must list exactly the keys with a value, except that a value may expire meanwhile. */
const scanAll = (
  { world }: Stepper,
  { keys, config }: Scenario,
  history: History,
  { values, readFromMs }: { readonly values: FinalValues; readonly readFromMs: number },
): void => {
  const listed = new Map<PartitionId, readonly string[]>();
  const living = servingHosts(world);
  const partitions = [...new Set(keys.map((key) => world.partitionOf(key)))];
  let hasAsked = false;
  const list = (host: Host, partition: PartitionId, before: string[], after?: Uint8Array): void => {
    const request = { type: 'scan', partition, limit: SCAN_LIMIT_MAX, timeoutMs: 5000 } as const;
    hasAsked = true;
    world.ask(host, { ...request, ...(after && { after }) }, (reply) => {
      if (reply.type !== 'keys') return;
      const found = [...before, ...reply.keys.map(showKey)];
      if (reply.next === undefined) listed.set(partition, found);
      else list(host, partition, found, reply.next);
    });
  };
  for (const [i, partition] of partitions.entries()) {
    list(living[i % living.length]!, partition, []);
    if (i % living.length === living.length - 1) world.clock.advance(READ_MS);
  }
  for (let waits = 0; hasAsked && waits < SCAN_WAITS_MAX; waits++) {
    hasAsked = false;
    world.clock.advance(READ_MS);
  }
  for (const key of keys) {
    const found = listed.get(world.partitionOf(key));
    const asked = living[partitions.indexOf(world.partitionOf(key)) % living.length];
    const lists = Math.min(config.defaultR, ownersOf(world, key, asked).length);
    if (livingOwners(world, key, asked).length < lists) continue;
    // A value that had expired by every clock before the keys were read is in neither result.
    const mayExpire = history
      .ofKey(key)
      .some(({ expiresAt }) => isFinite(expiresAt) && expiresAt > readFromMs);
    const isThere = values.get(key)!.length > 0;
    demand(
      found !== undefined && (mayExpire || found.includes(key) === isThere),
      'scans are complete',
      key,
      () => `in calm a scan lists ${found?.join() ?? 'no answer'}`,
    );
  }
};
