/**
 * What a scan makes of the rows of groups: a scan of plain keys leaves them out, and a scan of
 * groups lists one row of each. Either passes over the rest of a group without reading it.
 */
import { KEY_BYTES_MAX } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { GROUP_LENGTH_BYTES, groupOf } from '../../core/base/row-keys.ts';
import type { KeyPage, ListedKey } from '../../core/quorum/key-page.ts';
import { POSITION_BYTES, isRowPosition } from '../../core/ring/position.ts';
import { keyOfRingKey } from '../storage/stored.ts';

export const plainKeysIn = ({ keys, next }: KeyPage): KeyPage => {
  const plain = keys.filter(({ ringKey }) => !isRowPosition(ringKey, 0));
  if (next === undefined) return { keys: plain };
  return { keys: plain, next: isRowPosition(next, 0) ? endOfGroup(next) : next };
};

/** The first row with a value of each group. It serves for one replica's page and a joined one. */
export const groupsIn = ({ keys, next }: KeyPage): KeyPage => {
  const firsts = new Map<Key, ListedKey>();
  for (const listed of keys) {
    if (!listed.live || !isRowPosition(listed.ringKey, 0)) continue;
    const group = groupIn(listed.ringKey);
    if (!firsts.has(group)) firsts.set(group, listed);
  }
  const groups = [...firsts.values()];
  if (next === undefined) return { keys: groups };
  const isListed = isRowPosition(next, 0) && firsts.has(groupIn(next));
  return { keys: groups, next: isListed ? endOfGroup(next) : next };
};

const groupIn = (ringKey: Uint8Array): Key => groupOf(keyOfRingKey(ringKey));

/** The highest ring key that a row of the same group can have. */
const endOfGroup = (ringKey: Uint8Array): Uint8Array => {
  const groupAt = POSITION_BYTES + GROUP_LENGTH_BYTES;
  const end = new Uint8Array(groupAt + KEY_BYTES_MAX).fill(0xff);
  // After a damaged name the group is unknown, so only that row is passed over.
  const { length } = groupIn(ringKey);
  if (groupAt + length > ringKey.length) return ringKey;
  end.set(ringKey.subarray(0, groupAt + length));
  return end;
};
