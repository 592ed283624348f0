/** Writes strong keys into the directories of stopped nodes: their acceptors' rows and their records. */
import { openLmdbStorage } from '../../src/adapters/lmdb-storage.ts';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { positionOf } from '../../src/core/ring/position.ts';
import { partitionOf } from '../../src/core/ring/ring.ts';
import { partitionOfShard } from '../../src/core/strong/epochs.ts';
import { EMPTY_REGISTER, recordOfState } from '../../src/core/strong/register.ts';
import type { StrongState } from '../../src/core/strong/register.ts';
import type { CommitShare } from '../../src/node/storage/store/record-store.ts';
import { StrongStore } from '../../src/node/features/strong/strong-store.ts';
import type { StrongStoreDependencies } from '../../src/node/features/strong/strong-store.ts';
import { encodeRegister } from '../../src/wire/strong-forms.ts';
import { fill } from '../scale/fill.ts';
import type { Data } from './data.ts';

const ROWS_PER_COMMIT = 100_000;

const writeRows = async (
  dir: string,
  data: Data,
  stateAt: (index: number) => StrongState,
): Promise<void> => {
  const storage = openLmdbStorage(dir);
  let takeChanges: () => CommitShare | undefined;
  const rows = new StrongStore({
    storage,
    digest: nodeDigest,
    times: { changed: () => undefined },
    store: {
      shareCommits: (take: typeof takeChanges) => (takeChanges = take),
      changedElsewhere: () => undefined,
    },
  } as unknown as StrongStoreDependencies);
  const shards = [...rows.epochs].toSorted(([a], [b]) => partitionOfShard(a) - partitionOfShard(b));
  for (let index = 0; index < data.keys; index++) {
    const key = data.keyAt(index);
    const [shard, epoch] = shards[partitionOf(positionOf(nodeDigest.md5, key), shards.length)]!;
    const stamp = { epoch: epoch.number, number: 0, proposer: '', sequence: 1 };
    const value = encodeRegister({ ...EMPTY_REGISTER, state: stateAt(index) });
    rows.put(shard, key, { stamp, value, isDoubtful: false });
    if ((index + 1) % ROWS_PER_COMMIT !== 0 && index + 1 < data.keys) continue;
    const { ops, durable } = takeChanges!()!;
    await new Promise((done) => storage.commit(ops, done));
    durable();
  }
  await new Promise<void>((done) => storage.close(done));
};

/** Each node must vote in all shards. */
export const writeStrongKeys = async (dirs: readonly string[], data: Data): Promise<void> => {
  const writtenAt = Date.now();
  const stateAt = (index: number): StrongState => ({
    version: 1,
    writtenAt,
    value: { bytes: data.valueAt(index), isTyped: false },
  });
  await fill(dirs, data.keys, data.valueBytes, undefined, {
    keyAt: (index) => data.keyAt(index),
    recordAt: (index) => recordOfState(stateAt(index)),
  });
  for (const dir of dirs) await writeRows(dir, data, stateAt);
};
