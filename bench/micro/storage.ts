/** A node's record store on a real disk: its write buffer, write log, row cache and hints. */
import { createActor } from 'xstate';
import type { HandoffEvent } from '../../actors/handoff.ts';
import type { Tell } from '../../actors/long-lived.ts';
import { writeBufferMachine } from '../../actors/write-buffer.ts';
import type { WriteBufferEvent } from '../../actors/write-buffer.ts';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { systemClock } from '../../src/adapters/system-clock.ts';
import { systemRandom } from '../../src/adapters/system-random.ts';
import { keyOfText, nodeId } from '../../src/core/base/ids.ts';
import type { Key } from '../../src/core/base/ids.ts';
import { STEP_BYTES_MAX } from '../../src/core/load/admission.ts';
import { lightly } from '../../src/host/light-logic.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { HandoffService } from '../../src/node/repair/handoff/handoff-service.ts';
import type { HandoffDependencies } from '../../src/node/repair/handoff/handoff-service.ts';
import { RingView } from '../../src/node/runtime/ring/ring-view.ts';
import { Committer } from '../../src/node/storage/store/committer.ts';
import { RecordStore } from '../../src/node/storage/store/record-store.ts';
import type { Written } from '../../src/node/storage/store/record-store.ts';
import { Stages } from '../../src/node/runtime/turns/stages.ts';
import { openStorage } from '../../src/server/storage.ts';
import { temporaryFolder } from '../support/folder.ts';
import { expect, turning } from './case.ts';
import type { Case, Prepared } from './case.ts';
import { newRecord, overwritten, ring } from './cases.ts';

const KEYS: readonly Key[] = Array.from({ length: 10_000 }, (_, i) => keyOfText(`cart:${i}`));
const [self, target] = [nodeId('n0'), nodeId('n1')];
const nothing = (): void => undefined;
const config = DEFAULT_CONFIG;

type Disk = {
  readonly store: RecordStore;
  readonly view: RingView;
  /** Makes changes, and resolves once the write buffer has committed them. */
  readonly commit: (change: () => void) => Promise<void>;
  readonly close: () => Promise<void>;
};

/** A store that holds all keys. `logged` leaves them in the row cache, `placed` only in the data file. */
const filledDisk = async (how: Written): Promise<Disk> => {
  const folder = temporaryFolder('bench');
  const storage = openStorage(folder.path);
  const [clock, trace] = [systemClock, { log: nothing }];
  const view = new RingView(self, nodeDigest, ring);
  const store: RecordStore = new RecordStore({
    storage,
    clock,
    digest: nodeDigest,
    trace,
    ring: view,
    limits: config.replica,
    pruneAtLeast: config.reap.pruneAtLeast,
    changed: nothing,
    tellBuffer: (type) => buffer.send({ type }),
  });
  const tell: Tell = (_, event) => buffer.send(event as WriteBufferEvent);
  const failed = (reason: string): never => {
    throw new Error(reason);
  };
  const stages = new Stages(clock, trace);
  const ports = new Committer({ store, clock, stages, random: systemRandom, config, tell, failed });
  const input = { ports, groupCommitMs: config.groupCommitMs };
  const buffer = createActor(lightly(writeBufferMachine, clock), { input }).start();
  const commit = (change: () => void): Promise<void> =>
    new Promise((resolve) => {
      store.change(change);
      store.whenAllDurable(resolve);
    });
  const record = newRecord();
  await commit(() => KEYS.forEach((key) => store.put(store.open(key), { record }, how)));
  const close = async (): Promise<void> => {
    buffer.stop();
    await new Promise<void>((resolve) => storage.close(resolve));
    folder.remove();
  };
  return { store, view, commit, close };
};

const reading = (how: Written) => async (): Promise<Prepared> => {
  const { store, close } = await filledDisk(how);
  const anyKey = turning(KEYS);
  const before = store.rowCache;
  const source = how === 'logged' ? 'hits' : 'misses';
  return {
    call: () => store.open(anyKey()).held,
    check: (calls) => {
      expect(store.rowCache[source] - before[source] === calls, `the row cache has only ${source}`);
      expect(typeof store.open(anyKey()).held === 'object', 'records are found');
    },
    close,
  };
};

const committing = (count: number) => async (): Promise<Prepared> => {
  const { store, commit, close } = await filledDisk('logged');
  const anyKey = turning(KEYS);
  // Three, so that no key gets the record that it has.
  const anyRecord = turning([1, 2, 3].map(() => ({ record: overwritten(newRecord()) })));
  const overwrite = (): void => {
    for (let i = 0; i < count; i++) store.put(store.open(anyKey(), 'lent'), anyRecord());
  };
  return {
    call: () => commit(overwrite),
    check: () => expect(store.buffered === 0, 'all is on disk'),
    close,
  };
};

const HINTS = 100;

/** Finds the hints for a node that is back, and makes their batch. It is neither sent nor confirmed. */
const scanningHints = async (): Promise<Prepared> => {
  const { store, view, commit, close } = await filledDisk('logged');
  const missed = KEYS.filter((key) => view.ownersOf(key).includes(target)).slice(0, HINTS);
  await commit(() => missed.forEach((key) => store.hints.keep(target, key, 0)));
  view.replaceHealth(new Map([[target, 'healthy']]), new Set());
  let found = 0;
  const read = (key: Key): unknown => {
    const { held } = store.open(key);
    return typeof held === 'object' ? held.record : undefined;
  };
  const service = new HandoffService({
    self,
    config,
    store,
    ring: view,
    replica: { read },
    rounds: { current: 0 },
    admission: { begin: nothing, restoringStepBytes: STEP_BYTES_MAX.value },
    nextNumber: () => 1,
    send: nothing,
    tell: (event: HandoffEvent) => (found += event.type === 'batch.sent' ? event.hints.length : 0),
  } as unknown as HandoffDependencies);
  return {
    call: () => service.sendBatch([]),
    check: (calls) => expect(found === calls * HINTS, `each batch has ${HINTS} hints`),
    close,
  };
};

export const STORAGE_CASES: readonly Case[] = [
  { name: `handoff: a scan of ${HINTS} hints`, isInManual: true, prepare: scanningHints },
  { name: 'storage: read from the row cache', prepare: reading('logged') },
  { name: 'storage: read from the data file', isInManual: true, prepare: reading('placed') },
  { name: 'write buffer: commit 1 record', isInManual: true, prepare: committing(1) },
  { name: 'write buffer: commit 250 records', isInManual: true, prepare: committing(250) },
];
