/**
 * What operators ask about the members of the cluster, and change (`coterie plan`,
 * `coterie node`). A change is issued on the node that is asked, persisted there and spread by
 * gossip (paper § 4.8.1).
 */
import { CoterieError } from '../../core/base/errors.ts';
import { hexOf, isNodeId, nodeId } from '../../core/base/ids.ts';
import type { NodeId } from '../../core/base/ids.ts';
import type { MembershipChange, MembershipEvent } from '../../core/ring/members.ts';
import type { Digest } from '../../ports/digest.ts';
import { badArgument } from '../../wire/fields.ts';
import type { Config } from '../config/config.ts';
import { uintArgument } from '../capability/admin-commands.ts';
import type { AdminArguments, AdminCommands } from '../capability/admin-commands.ts';
import type { Peers } from '../peers/peers.ts';
import type { RingView } from '../ring/ring-view.ts';
import type { RecordStore } from '../storage/record-store.ts';
import type { ClusterFeatures } from './cluster-features.ts';
import type { ClusterMap } from './cluster-map.ts';
import { absenceIn, planChange } from './membership-plan.ts';
import type { MembershipPlan } from './membership-plan.ts';
import { bytesPerPartition } from './partition-bytes.ts';

export type MembershipParts = {
  readonly self: NodeId;
  readonly map: ClusterMap;
  readonly ring: RingView;
  readonly peers: Peers;
  readonly store: RecordStore;
  readonly features: ClusterFeatures;
  readonly digest: Digest;
  readonly config: Pick<Config, 'defaultR' | 'defaultW'>;
  /** Calls `inForce` once the event is on disk here, and no crash can undo it. */
  readonly issue: (event: MembershipEvent, inForce: () => void) => void;
};

/** What became of a change. */
export type ChangeResult = {
  /** The membership is that way already: this very change was made before. */
  readonly already: boolean;
  readonly plan?: MembershipPlan;
};

export const membershipCommands = (parts: MembershipParts): AdminCommands => ({
  'membership.plan': (args, answer) => answer({ ...planOf(parts, changeOf(args)) }),
  /** `digest` of the plan that was looked at, or else `yes`. */
  'membership.change': (args, answer) => {
    const change = changeOf(args);
    const done = (result: ChangeResult): void => answer({ ...result });
    const already = (): void => done({ already: true });
    if (isSo(parts, change)) return already();
    // A client whose connection broke before the answer asks again.
    if (parts.map.awaitIssued(change, already) === 'awaited') return;
    issue(parts, change, args, done);
  },
});

const isUpFor =
  ({ self, peers }: MembershipParts) =>
  (node: NodeId): boolean =>
    node === self || peers.isInReach(node);

const planOf = (parts: MembershipParts, change: MembershipChange): MembershipPlan => {
  const { map, ring, digest, config, store } = parts;
  const event = map.eventOf(change);
  if (typeof event === 'string') throw new CoterieError('BAD_ARGUMENT', event);
  const joiner = change.type === 'join' ? change.node : change.type === 'replace' && change.by;
  const refusal = joiner && parts.features.refusalOf(joiner);
  if (refusal) throw new CoterieError('BAD_ARGUMENT', `${joiner} cannot join: ${refusal}`);
  const name = JSON.stringify([hexOf(map.historyDigest()), change]);
  const after = map.placements.of([...map.book.history, event]);
  if (after === undefined) throw new RangeError('no cluster to change');
  return planChange({
    ...{ before: ring.inForce, after, change },
    digest: hexOf(digest.md5(new TextEncoder().encode(name))).slice(0, 12),
    bytesPerPartition: bytesPerPartition(store, ring.owned(), ring.inForce.partitions),
    isUp: isUpFor(parts),
    movingNow: ring.moving().length,
    usual: { r: config.defaultR, w: config.defaultW },
  });
};

const issue = (
  parts: MembershipParts,
  change: MembershipChange,
  { digest, yes }: AdminArguments,
  done: (result: ChangeResult) => void,
): void => {
  const plan = planOf(parts, change);
  if (digest === undefined ? yes !== true : digest !== plan.digest) {
    const message =
      digest === undefined
        ? 'a change of membership asks for the digest of its plan, or yes'
        : `the cluster has changed since that plan was made: its digest is ${plan.digest} now`;
    throw new CoterieError('CONDITION_NOT_MET', message, { digest: plan.digest });
  }
  const absence = digest === undefined ? absenceIn(change, isUpFor(parts)) : undefined;
  if (absence !== undefined) {
    const message = `${absence}, or give the digest of the plan: ${plan.digest}`;
    throw new CoterieError('CONDITION_NOT_MET', message, { digest: plan.digest });
  }
  const event = parts.map.eventOf(change);
  if (typeof event === 'string') throw new CoterieError('BAD_ARGUMENT', event);
  parts.issue(event, () => done({ already: false, plan }));
};

/** Whether the membership is as `change` would make it: then it was made before. */
const isSo = ({ ring }: MembershipParts, change: MembershipChange): boolean => {
  const { members, retired, n } = ring.inForce;
  if (change.type === 'set-n') return n === change.n;
  const member = members.find(({ id }) => id === change.node);
  switch (change.type) {
    case 'join':
      return member?.zone === change.zone && member.weight === change.weight;
    case 'leave':
      return member === undefined && retired.includes(change.node);
    case 'remove':
      return ring.isRemoved(change.node);
    case 'replace':
      return ring.isRemoved(change.node) && members.some(({ id }) => id === change.by);
    case 'set-weight':
      return member?.weight === change.weight;
    case 'set-zone':
      return member?.zone === change.zone;
  }
};

/** Throws BAD_ARGUMENT. */
const changeOf = (args: AdminArguments): MembershipChange => {
  const { type } = args;
  const node = (name: string): NodeId => {
    const id = args[name];
    if (isNodeId(id)) return nodeId(id);
    throw badArgument(`the argument ${name}`, 'a node id', id);
  };
  const weight = (): number => uintArgument(args, 'weight', 101, 1) ?? 1;
  const zone = (): string => {
    const found = args['zone'] ?? 'default';
    if (typeof found === 'string' && /^[A-Za-z0-9._-]{1,64}$/.test(found)) return found;
    throw badArgument('the argument zone', '1-64 of A-Z a-z 0-9 . _ -', found);
  };
  switch (type) {
    case 'join':
      return { type, node: node('node'), zone: zone(), weight: weight() };
    case 'leave':
    case 'remove':
      return { type, node: node('node') };
    case 'replace':
      return { type, node: node('node'), by: node('by') };
    case 'set-weight':
      return { type, node: node('node'), weight: weight() };
    case 'set-zone':
      return { type, node: node('node'), zone: zone() };
    case 'set-n': {
      const n = uintArgument(args, 'n', 17, 1);
      if (n !== undefined) return { type, n };
      throw badArgument('the argument n', 'an integer from 1 to 16', args['n']);
    }
    default:
      throw badArgument('the argument type', 'a change of membership', type);
  }
};
