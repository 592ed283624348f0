/**
 * The replica's side of a node. It accepts batches of records, and tracks with its peers which
 * nodes own each partition and which hold all of it (RULES C1, C7). Single reads and writes go
 * straight from the dispatcher to the replica.
 */
import { counted } from '../../../core/base/counted.ts';
import type { NodeId, PartitionId } from '../../../core/base/ids.ts';
import { listed } from '../../../core/base/listed.ts';
import { digestOf } from '../../../core/ring/gossip.ts';
import { DEFAULT_SITE } from '../../../core/ring/sites.ts';
import { handling } from '../../runtime/capability/capability.ts';
import type { Capability, NodeBasics } from '../../runtime/capability/capability.ts';
import type { ClusterMap } from '../../cluster/membership/cluster-map.ts';
import type { Peers } from '../../cluster/peers/peers.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import type { Witness } from '../../storage/meta/witness.ts';
import { one } from '../../runtime/telemetry/metric-kinds.ts';
import type { Completeness } from './completeness.ts';
import type { ReapRounds } from './reap-rounds.ts';
import type { Replica } from './replica.ts';

type Dependencies = Pick<NodeBasics, 'self' | 'config' | 'state' | 'takesPart'> & {
  readonly peers: Peers;
  readonly map: ClusterMap;
  readonly store: RecordStore;
  readonly witness: Witness;
  readonly replica: Replica;
  readonly completeness: Completeness;
  readonly rounds: ReapRounds;
};

export const replication = (dependencies: Dependencies): Capability => {
  const { config, state, takesPart, peers, map, store, witness, replica, completeness, rounds } =
    dependencies;
  return {
    messages: {
      deliver: (_, message, reply) => {
        if (!takesPart() || !replica.takeAll(message)) return;
        store.whenAllDurable(() => reply({ type: 'delivered', batch: message.batch }));
      },
      'gossip.digest': (from, { digest }) => {
        if (digest === digestOf(map.book)) completeness.foundEqual(from, 'history');
      },
      ...handling(['registers.digest', 'registers.known'], (from, message, reply) => {
        const answers = map.hearRegisters(message);
        for (const answer of answers) reply(answer);
        const isOfThisSite = (message.site ?? DEFAULT_SITE) === map.ring.inForce.site.id;
        if (isOfThisSite && answers.length === 0 && message.type === 'registers.digest') {
          completeness.foundEqual(from, 'registers');
        }
      }),
      lacking: (from, message) => completeness.heard(from, message),
      ...handling(['progress', 'remembered'], (from, message, reply) => {
        const answer = witness.hear(from, message);
        if (answer !== undefined) reply(answer);
      }),
      'round.at': (from, message, reply) => {
        // A node that has left holds no data, so a missed purge round does not make its disk
        // outdated.
        const hasLeft = state() === 'left' || map.ring.hasLeft(dependencies.self);
        if (!hasLeft) rounds.hear(from, message, reply);
      },
    },
    on: {
      recordChanged: (key) => void replica.damaged.delete(key),
      housekeeping: () => {
        const { linked } = peers;
        for (const each of linked) {
          for (const message of witness.progressFor(each)) peers.send(each, message);
        }
        for (const [each, news] of completeness.news(linked)) peers.send(each, news);
        peers.keepOpen(completeness.awaited());
      },
    },
    status: () => ({
      incomplete: completeness.missing().length,
      quorums: { r: config.defaultR, w: config.defaultW },
    }),
    notes: () => ({
      'keys-damaged':
        replica.damaged.size > 0 &&
        `${dependencies.self} has the only copy of ${counted(replica.damaged.size, 'damaged key')}. Overwrite, delete or restore each key that record.corrupt names in its log.`,
      rebuilding: rebuildNote(dependencies),
    }),
    metrics: () => [
      one(
        'coterie_partitions_incomplete',
        'Owned partitions that are being rebuilt; their reads need R other replicas that are complete.',
        completeness.missing().length,
      ),
    ],
  };
};

const rebuildNote = (dependencies: Dependencies): string | false => {
  const { self, witness, completeness } = dependencies;
  const incomplete = completeness.missing().length;
  if (incomplete === 0) return false;
  const wiped = witness.isBehind ? ', because its disk was wiped or restored' : '';
  const cause = completeness.isCopy ? ', because its data directory is a copy' : wiped;
  return `${self} is rebuilding ${counted(incomplete, 'partition')}${cause}. ${readsText(dependencies)} \`coterie repair status\` shows the progress.`;
};

/** Says whether other owners can serve the partitions that this node is rebuilding. */
const readsText = ({ self, config, map: { ring }, completeness }: Dependencies): string => {
  const isDown = (node: NodeId): boolean => ring.healthOf(node) === 'down';
  const othersIn = (partition: PartitionId): readonly NodeId[] =>
    ring.ownersIn(partition).filter((node) => node !== self && !ring.isRemoved(node));
  const missing = completeness.missing();
  // A read does not degrade beside an owner that is up and refuses it (A13), so R others must answer.
  const unserved = missing.filter((partition) => {
    const others = othersIn(partition);
    const complete = others.filter(
      (node) => !isDown(node) && !completeness.mayBeLackedBy(node, partition),
    );
    return complete.length < Math.min(config.defaultR, others.length + 1);
  });
  if (unserved.length === 0) {
    return 'Other replicas answer those reads meanwhile, so keep them running.';
  }
  const which = unserved.length === missing.length ? 'them' : `${unserved.length} of them`;
  const down = [...new Set(unserved.flatMap(othersIn))].filter(isDown).toSorted();
  const until =
    down.length === 0
      ? 'meanwhile'
      : `until ${listed(down)} ${down.length === 1 ? 'is' : 'are'} back`;
  return `Reads of ${which} may fail ${until}, because too few complete replicas are reachable.`;
};
