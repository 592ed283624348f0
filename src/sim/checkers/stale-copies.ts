/**
 * Judges a change at an owner whose copy has expired because it missed a renewal (RULES T1, T2).
 */
import { showKey } from '../../core/base/ids.ts';
import type { NodeId } from '../../core/base/ids.ts';
import { demand } from '../runtime/invariants.ts';
import { keyOfLabel } from '../world/key-labels.ts';
import type { World } from '../world/world.ts';
import { watchOwnersInReach } from './round-reads.ts';
import type { Change, TypedKey } from './typed-keys.ts';

/** A renewed key has had only these three changes, one after the other. */
export type RenewedKey = TypedKey & Readonly<Record<'add' | 'expiry' | 'renewal', Change>>;

/** Returns the nodes whose copy has the expiry that the change `setBy` set. */
export const copiesOf = (
  world: World,
  key: RenewedKey,
  setBy: 'expiry' | 'renewal',
): readonly NodeId[] =>
  world.hosts.flatMap(({ id, node }) => {
    const record = node?.state === 'serving' ? node.recordOf(keyOfLabel(key.name)) : undefined;
    const isSet =
      record?.siblings.length === 1 && record.siblings[0]!.expiresAt === key[setBy].expiresAt;
    return isSet ? [id] : [];
  });

/** Returns whether a line of the transcript says that a sweep has deleted `key`. */
export const isSweepOf = ({ name }: TypedKey, line: string): boolean =>
  line.includes(' delete.expired ') && line.includes(JSON.stringify(showKey(keyOfLabel(name))));

/**
 * Call this when the next change is sent, and call the returned check when that change has ended.
 * The check throws InvariantBroken.
 */
export const staleCopyCheckOf = (world: World, key: RenewedKey): ((change: Change) => void) => {
  const { name, add } = key;
  const [stale, renewed] = [copiesOf(world, key, 'expiry'), copiesOf(world, key, 'renewal')];
  const inReachOf = watchOwnersInReach(world, name);
  const withFallbacks = world.hosts.filter(
    ({ id, node }) =>
      stale.includes(id) &&
      node!.ringView.nodesOfSite().length > node!.ringView.ownersOf(keyOfLabel(name)).length,
  );
  return (change) => {
    const [applier] = change.durable;
    if (applier === undefined || !stale.includes(applier)) return;
    const owners = inReachOf(applier);
    if (!owners.includes(applier)) return;
    const holder = owners.find((owner) => renewed.includes(owner));
    const mayMiss =
      holder === undefined ||
      !withFallbacks.includes(world.hostOf(applier)) ||
      world.transcript.some((line) => isSweepOf(key, line));
    const isHeard = change.saw?.added.includes(add.id) === true;
    const what = (): string => `${applier} found the key expired, which ${holder} held renewed`;
    demand(isHeard || mayMiss, 'renewals in reach are heard', name, what);
    // The reply hides expired content, but the final check must find that it was removed.
    if (change.kind === 'delete') change.saw = { added: [add.id] };
  };
};
