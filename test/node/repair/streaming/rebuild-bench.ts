/** A node with one partition, its completeness marks and its rebuild. */
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { nodeId, partitionId } from '../../../../src/core/base/ids.ts';
import type { NodeId } from '../../../../src/core/base/ids.ts';
import type { Register } from '../../../../src/core/ring/registers.ts';
import { Rebuild } from '../../../../src/node/repair/streaming/rebuild.ts';
import { RingView } from '../../../../src/node/runtime/ring/ring-view.ts';
import { NO_RING } from '../../../../src/node/runtime/ring/rings.ts';
import type { Ring } from '../../../../src/node/runtime/ring/rings.ts';
import { encodeHashes } from '../../../../src/core/merkle/merkle.ts';
import { Completeness } from '../../../../src/node/requests/replica/completeness.ts';
import type { RecordStore } from '../../../../src/node/storage/store/record-store.ts';
import type { StorageOp } from '../../../../src/ports/storage.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { SimDisk } from '../../../../src/sim/runtime/disk.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';

export const P = partitionId(0);
export const [A, B, C, D, E] = ['a', 'b', 'c', 'd', 'e'].map((id) => nodeId(id)) as [
  NodeId,
  NodeId,
  NodeId,
  NodeId,
  NodeId,
];

export const ringOf = (
  owners: readonly NodeId[],
  target: readonly NodeId[],
  removed: NodeId[] = [],
) => ({
  ...NO_RING,
  table: [owners],
  target: [target],
  n: 3,
  removed: removed.map((id) => ({ id, how: 'removed' })) as unknown as Ring['removed'],
});

export const register = (...owners: readonly NodeId[]): Register => ({ version: 2, owners });

/** One life of a node, on an empty disk unless it is given one. */
export const node = (self: NodeId, ring: Ring, disk = new SimDisk()) => {
  const arrived: number[] = [];
  const view = new RingView(self, nodeDigest, ring);
  const clock = new WorldClock();
  const storage = disk.open(new LifeClock(clock), randomStream(1, 'disk'));
  const written: StorageOp[] = [];
  const store = {
    change: (make: () => void) => make(),
    putMeta: (key: Uint8Array, value: Uint8Array) =>
      written.push({ type: 'put', table: 'meta', key, value }),
    whenAllDurable: (task: () => void) => {
      if (written.length > 0) storage.commit(written.splice(0), () => undefined);
      task();
    },
  } as unknown as RecordStore;
  const moves = { arePaused: false };
  const completeness = new Completeness({
    self,
    ring: view,
    storage,
    store,
    trace: { log: () => undefined },
    lost: (partitions) => rebuild.restart(partitions),
    caughtUp: () => rebuild.reviewAll(),
  });
  const rebuild = new Rebuild({
    self,
    ring: view,
    store,
    completeness,
    defaultW: 2,
    movesArePaused: () => moves.arePaused,
    filled: (partitions) => arrived.push(...partitions),
  });
  Object.defineProperty(rebuild, 'usesStreams', { value: false });
  const looks = (peer: NodeId, how: 'complete' | 'incomplete') => {
    const snapshot = rebuild.beginSnapshot(peer);
    snapshot.offered(
      [{ partition: P, complete: how === 'complete' }],
      encodeHashes([view.seenAs(P)]),
    );
    snapshot.received([P]);
  };
  const isWhole = () => completeness.isComplete(P);
  return {
    completeness,
    rebuild,
    moves,
    view,
    arrived,
    looks,
    isWhole,
    sync: () => clock.advance(100),
  };
};
