/**
 * What operators ask of one node (`coterie ring`, `hints`, `top-keys`, `explain`, `config set`). Every
 * answer names the node it comes from, and none holds a byte of a value.
 */
import { CoterieError } from '../../../core/base/errors.ts';
import { hexOf, partitionId, showKey } from '../../../core/base/ids.ts';
import type { Key, NodeId } from '../../../core/base/ids.ts';
import { groupOf, isRowKey } from '../../../core/base/row-keys.ts';
import { leafOf } from '../../../core/merkle/merkle.ts';
import { summaryOfSibling, writersOfSibling } from '../../../core/datatypes/summary.ts';
import type { RecordOfKey, Sibling } from '../../../core/record/record.ts';
import { segmentBytesIn } from '../../../core/record/segment-list.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Watch } from '../../../ports/watch.ts';
import { uintArgument } from '../../runtime/capability/admin-commands.ts';
import type { AdminArguments, AdminCommands } from '../../runtime/capability/admin-commands.ts';
import type { LiveSettings } from '../../runtime/config/live-settings.ts';
import type { ClusterMap } from '../../cluster/membership/cluster-map.ts';
import type { PeerClocks } from '../../cluster/peers/peer-clocks.ts';
import type { Completeness } from '../../requests/replica/completeness.ts';
import type { Replica } from '../../requests/replica/replica.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import { siteLabel } from '../../runtime/ring/rings.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import type { Meters } from '../../runtime/telemetry/meters.ts';
import { badArgument, keyOfItem } from '../../../wire/fields.ts';

export type OperatorParts = {
  readonly self: NodeId;
  readonly map: ClusterMap;
  readonly ring: RingView;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly clocks: PeerClocks;
  readonly store: RecordStore;
  readonly replica: Replica;
  readonly completeness: Completeness;
  readonly meters: Meters;
  readonly settings: LiveSettings;
  /** What is remembered of requests on a key, newest first; absent where nothing is. */
  readonly requestsOn: Watch['requestsOn'] | undefined;
};

/** Partitions in one answer of `ring.owners`. */
const OWNERS_MAX = 1024;
const KEYS_MAX = 100;
/** Requests in one answer of `key.explain`. */
const REQUESTS_MAX = 10;

export const operatorCommands = (parts: OperatorParts): AdminCommands => {
  const { self, settings } = parts;
  return {
    'ring.show': (_, answer) => answer(ringOf(parts)),
    'ring.owners': (args, answer) => answer(ownersOf(parts, args)),
    'hints.show': (_, answer) => answer(hintsOf(parts)),
    'keys.top': (args, answer) => answer(topKeysOf(parts, args)),
    'key.explain': (args, answer) => answer(explanationOf(parts, keyArgument(args))),
    'config.show': (_, answer) => answer({ node: self, settings: settings.list() }),
    'config.set': (args, answer) => {
      const { name, value } = args;
      if (typeof name !== 'string') throw badArgument('the argument name', 'text', name);
      try {
        answer({ node: self, name, ...settings.set(name, value) });
      } catch (error) {
        if (error instanceof RangeError) throw new CoterieError('BAD_ARGUMENT', error.message);
        throw error;
      }
    },
  };
};

export type RingShown = ReturnType<typeof ringOf>;
export type RingOwners = ReturnType<typeof ownersOf>;
export type HintsShown = ReturnType<typeof hintsOf>;
export type TopKeys = ReturnType<typeof topKeysOf>;
export type Explained = ReturnType<typeof explanationOf>;

/** Who holds how much of this site's ring, and how much is on the move. */
const ringOf = ({ self, ring, map }: OperatorParts) => {
  const { table, target, members, partitions, n } = ring.inForce;
  const nodes = ring.nodesOfSite().map((id) => {
    const member = members.find((each) => each.id === id);
    return {
      id,
      zone: member?.zone ?? '',
      weight: member?.weight ?? 0,
      health: ring.healthOf(id),
      address: map.addressOf(id),
      owns: ring.partitionsOf(id),
      /** Where it is first in the preference list: it coordinates most of their writes (B5). */
      leads: table.filter(([first]) => first === id).length,
      target: target.filter((owners) => owners.includes(id)).length,
    };
  });
  const site = { ...siteLabel(ring.inForce), ...(ring.isSiteUnfilled && { unfilled: true }) };
  return { node: self, ...site, partitions, n, moving: ring.moving().length, nodes };
};

/** Owners by partition: of a key, of one partition, or of a page of them. */
const ownersOf = ({ self, ring }: OperatorParts, args: AdminArguments) => {
  const { partitions } = ring.inForce;
  const key = args['key'] === undefined ? undefined : keyArgument(args);
  const only = key === undefined ? undefined : ring.placeOf(key).partition;
  const from = only ?? uintArgument(args, 'from', partitions) ?? 0;
  const asked = only === undefined ? (uintArgument(args, 'many') ?? OWNERS_MAX) : 1;
  const many = Math.min(asked, OWNERS_MAX, ring.inForce.table.length - from);
  const owners = Array.from({ length: Math.max(0, many) }, (_, i) => {
    const partition = partitionId(from + i);
    const moving = { newcomers: ring.newcomersOf(partition), version: ring.versionOf(partition) };
    return { partition, owners: ring.ownersIn(partition), ...moving };
  });
  return { node: self, ...siteLabel(ring.inForce), partitions, owners };
};

const hintsOf = ({ self, ring, store, clocks }: OperatorParts) => ({
  node: self,
  total: store.hints.total,
  targets: store.hints.gauges(clocks.nowMs()).map(({ target, count, oldestMs }) => ({
    target,
    health: ring.healthOf(target),
    count,
    oldestMs,
  })),
});

const topKeysOf = ({ self, clock, meters }: OperatorParts, args: AdminArguments) => {
  const many = uintArgument(args, 'many', KEYS_MAX + 1) ?? 10;
  const { asked, sampledOf, keys } = meters.topKeys(many, clock.monotonicMs());
  const shown = keys.map(({ key, count }) =>
    isRowKey(key)
      ? { key: showKey(groupOf(key)), count, group: true }
      : { key: showKey(key), count },
  );
  return { node: self, asked, sampledOf, keys: shown };
};

/** Where a key lives, whom a request would ask in which order, and what this node holds of it. */
const explanationOf = (parts: OperatorParts, key: Key) => {
  const { self, ring, store, replica, completeness } = parts;
  const { partition, position } = ring.placeOf(key);
  const record = replica.read(key);
  return {
    node: self,
    ...siteLabel(ring.inForce),
    key: showKey(key),
    partition,
    position: hexOf(position),
    leaf: leafOf(position, ring.inForce.partitions),
    preference: ring.preferenceOf(key),
    newcomers: ring.newcomersOf(partition),
    complete: completeness.isComplete(partition),
    hintsFor: store.hints.targetsOf(key),
    record: record === undefined ? null : pictured(record),
    requests: parts.requestsOn?.(key).slice(0, REQUESTS_MAX) ?? null,
    hash: store.hashOf(store.open(key)).toString(16).padStart(16, '0'),
  };
};

const pictured = ({ vector, siblings, seen }: RecordOfKey) => ({
  vector: vector.map(({ actor, n, time }) => ({ actor, n, time })),
  siblings: siblings.map(picturedSibling),
  seen: seen.count,
});

const picturedSibling = (sibling: Sibling) => {
  const { dot, value, putId, writtenAt, expiresAt } = sibling;
  const typed = summaryOfSibling(sibling);
  return {
    actor: dot.actor,
    n: dot.n,
    kind: typeof value === 'string' ? value : 'value',
    bytes: typeof value === 'string' ? 0 : value.length + segmentBytesIn({ siblings: [sibling] }),
    putId,
    writtenAt,
    ...(expiresAt === undefined ? {} : { expiresAt }),
    ...(typed === undefined ? {} : { typed, writers: writersOfSibling(sibling) }),
  };
};

/** The key of an argument: a `KeyItem`, with bytes or text. Throws CoterieError. */
const keyArgument = ({ key }: AdminArguments): Key =>
  keyOfItem(Array.isArray(key) ? key.map(asBytes) : asBytes(key), 'the argument key');

const asBytes = (item: unknown): unknown =>
  typeof item === 'string' ? new TextEncoder().encode(item) : item;
