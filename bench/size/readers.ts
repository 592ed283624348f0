/** Runs the 64 readers of the `size` benchmark, in a process of their own. */
import { open } from 'lmdb';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { connect } from '../../src/client/index.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { positionOf } from '../../src/core/ring/position.ts';
import { partitionOf } from '../../src/core/ring/ring.ts';
import { recordKey } from '../../src/node/storage/rows/stored.ts';
import { keyOf } from '../cluster/jobs.ts';
import { answerQuestions } from '../support/worker.ts';

/** The readers cycle through `count` keys, from the index `first` on. */
export type Reading = { readonly first: number; readonly count: number; readonly ms: number } & (
  | { readonly url: string }
  /** With a `file`, the readers use LMDB directly: they prefetch each row and then read it. */
  | { readonly file: string; readonly partitions: number }
);

type Source = { readonly read: (key: string) => Promise<unknown>; close(): Promise<void> };

const READERS = 64;

const nodeAt = (url: string): Source => {
  const client = connect(url);
  return { read: (key) => client.get(key), close: () => client.close() };
};

const bareFile = (path: string, partitions: number): Source => {
  const binary = { keyEncoding: 'binary', encoding: 'binary' } as const;
  const options = { path, noSubdir: true, readOnly: true, noReadAhead: true, ...binary };
  const root = open(options);
  const records = root.openDB<Uint8Array, Uint8Array>({ name: 'records', ...binary });
  const read = async (text: string): Promise<void> => {
    const key = keyOfText(text);
    const position = positionOf(nodeDigest.md5, key);
    const name = recordKey(partitionOf(position, partitions), position, key);
    await records.prefetch([name]);
    if (records.getBinaryFast(name) === undefined) throw new Error(`${text} is not in the file`);
  };
  return { read, close: () => root.close() };
};

/** The answer is the number of reads a second. */
answerQuestions<Reading, number>(async (reading) => {
  const { first, count, ms } = reading;
  const source =
    'url' in reading ? nodeAt(reading.url) : bareFile(reading.file, reading.partitions);
  const beganMs = performance.now();
  let reads = 0;
  const reader = async (): Promise<void> => {
    while (performance.now() < beganMs + ms) await source.read(keyOf(first + (reads++ % count)));
  };
  await Promise.all(Array.from({ length: READERS }, reader));
  const seconds = (performance.now() - beganMs) / 1000;
  await source.close();
  return reads / seconds;
});
