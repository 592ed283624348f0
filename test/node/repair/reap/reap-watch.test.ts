/** The walk that finds what could be forgotten. */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../../../src/core/base/ids.ts';
import type { PartitionId } from '../../../../src/core/base/ids.ts';
import type { RecordOfKey } from '../../../../src/core/record/record.ts';
import { ReapWatch } from '../../../../src/node/repair/reap/reap-watch.ts';
import type { RingView } from '../../../../src/node/runtime/ring/ring-view.ts';
import { PeerClocks } from '../../../../src/node/cluster/peers/peer-clocks.ts';
import { LifeClock } from '../../../../src/sim/runtime/clock.ts';
import { suite } from '../../../suite.ts';
import { PARTS, StoreBench, recordOf } from '../../storage/store/store-bench.ts';

const walks = suite('the walk for what could be forgotten');

const deleted = (n: number): RecordOfKey => {
  const { siblings, ...rest } = recordOf(n);
  return { ...rest, siblings: siblings.map((each) => ({ ...each, value: 'tombstone' as const })) };
};

const watchOf = (
  { clock: world, store }: StoreBench,
  leads: (partition: PartitionId) => boolean,
  candidatesMax: number,
): ReapWatch => {
  const clock = new LifeClock(world);
  return new ReapWatch({
    ...{ clock, clocks: new PeerClocks(clock, () => true), store: () => store, restMs: 10 },
    ring: { owned: () => PARTS, leads } as unknown as RingView,
    limits: { pruneAtLeast: 1, candidatesMax },
  });
};

walks('what others lead by now does not keep it from finding more', () => {
  const bench = new StoreBench();
  const keys = Array.from({ length: 99 }, (_, i) => keyOfText(`k${i}`));
  const inPart = (part: number) =>
    keys.filter((key) => bench.ring.placeOf(key).partition === PARTS[part]).slice(0, 2);
  for (const key of [...inPart(0), ...inPart(1)]) bench.put(key, deleted(1));
  let led = PARTS[0];
  const watch = watchOf(bench, (partition) => partition === led, 2);
  bench.clock.advance(100);
  const found = (): readonly unknown[] => [...watch.candidates()].map(([key]) => key).sort();
  while (watch.step());
  assert.deepEqual(found(), inPart(0).sort());
  led = PARTS[1];
  while (watch.step());
  while (watch.step());
  assert.deepEqual(found(), inPart(1).sort());
});

walks('it finds every delete of a partition, however many there are', () => {
  const bench = new StoreBench();
  for (let i = 0; i < 1500; i++) bench.put(keyOfText(`k${i}`), deleted(1));
  const watch = watchOf(bench, () => true, 2000);
  bench.clock.advance(100);
  while (watch.step());
  assert.equal([...watch.candidates()].length, 1500);
});

walks.run();
