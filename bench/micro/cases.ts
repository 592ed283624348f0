/** The pure parts, each as one small call: ring, records, trees, frames, RESP, histograms. */
import { createHistogram } from 'node:perf_hooks';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { openContext, sealContext } from '../../src/core/record/context.ts';
import { digestOf } from '../../src/core/ring/gossip.ts';
import {
  actorId,
  keyOfText,
  nodeId,
  partitionId,
  putId,
  startId,
} from '../../src/core/base/ids.ts';
import { LatencyWindow } from '../../src/core/collections/latency-window.ts';
import { creationEvent } from '../../src/core/ring/members.ts';
import { MerkleTree, differences } from '../../src/core/merkle/merkle.ts';
import { placeHistory } from '../../src/core/ring/placement.ts';
import { positionOf } from '../../src/core/ring/position.ts';
import { partitionOf } from '../../src/core/ring/ring.ts';
import { preferenceList } from '../../src/core/quorum/preference.ts';
import { decodeRecord, encodeRecord } from '../../src/core/record/record-bytes.ts';
import {
  BLIND,
  EMPTY_RECORD,
  RECORD_LIMITS,
  contextOf,
  merge,
  normalForm,
  write,
} from '../../src/core/record/record.ts';
import type { CausalContext, Mint, RecordOfKey } from '../../src/core/record/record.ts';
import { RingView } from '../../src/node/runtime/ring/ring-view.ts';
import { ringOf } from '../../src/node/runtime/ring/rings.ts';
import { ReplyWriter } from '../../src/redis/resp/reply-writer.ts';
import { RequestParser } from '../../src/redis/resp/request-parser.ts';
import type { ValueReply } from '../../src/wire/client-messages.ts';
import { readCbor } from '../../src/wire/gate.ts';
import { decodePeerFrame, encodePeerFrame } from '../../src/wire/peer-codec.ts';
import type { PeerMessage, PutCommand } from '../../src/wire/peer-messages.ts';
import { decodeServerReply, encodeServerReply } from '../../src/wire/reply-codec.ts';
import { decodeClientRequest } from '../../src/wire/request-decoder.ts';
import { encodeClientRequest } from '../../src/wire/request-encoder.ts';
import { expect, turning } from './case.ts';
import type { Case, Prepared } from './case.ts';

const hex = (n: number): string => n.toString(16).padStart(16, '0');
const start = startId(hex(1));
export const VALUE = new Uint8Array(100).fill(7);
const keys = Array.from({ length: 1024 }, (_, i) => keyOfText(`cart:${i}`));
const key = keys[0]!;

const history = [
  creationEvent({
    clusterName: 'bench',
    n: 3,
    partitions: 256,
    founders: Array.from({ length: 10 }, (_, i) => ({
      ...{ id: nodeId(`n${i}`), zone: `z${i % 3}`, weight: 1 },
    })),
  }),
];
/** As `n0` of ten nodes sees it. */
export const ring = ringOf(placeHistory(history), () => new Map(), nodeId('n0'));
const view = new RingView(nodeId('n0'), nodeDigest, ring);
const anyKey = turning(keys);
const anyPartition = turning(Array.from({ length: 256 }, (_, i) => partitionId(i)));

let puts = 1;
const nextPut = (actor: number): Mint => ({
  actor: actorId(start, actor),
  putId: putId(hex(puts++)),
  value: VALUE,
  writtenAt: 1_767_225_600_000,
  nowMs: 1_767_225_600_000,
  mode: 'causal',
});
const written = (record: RecordOfKey, context: CausalContext, put: Mint): RecordOfKey => {
  const result = write(record, context, put);
  if (result.type !== 'minted') throw new Error(result.type);
  return result.record;
};
export const overwritten = (record: RecordOfKey, actor = 1): RecordOfKey =>
  written(record, contextOf(record), nextPut(actor));
export const newRecord = (): RecordOfKey => written(EMPTY_RECORD, BLIND, nextPut(1));
const first = newRecord();
const second = overwritten(first);
const other = overwritten(first, 2);
/** A key with a long past: every list at its maximum length. */
let long = first;
const { vectorEntriesMax, seenPutsMax } = RECORD_LIMITS;
for (let i = 0; i <= Math.max(vectorEntriesMax, seenPutsMax); i++) long = overwritten(long, i);
expect(long.vector.length >= vectorEntriesMax && long.seen.count >= seenPutsMax, 'lists are full');
const [longer, longerElsewhere] = [overwritten(long, 1000), overwritten(long, 1001)];
const [secondContext, longContext] = [contextOf(second), contextOf(long)];
const [secondPut, longPut] = [nextPut(1), nextPut(1002)];
const secondBytes = encodeRecord(second, 'with-values');
const longBytes = encodeRecord(long, 'with-values');

const secret = nodeDigest.keyed(new Uint8Array(16), new Uint8Array(16));
const position = view.placeOf(key).position;
const seal = {
  keyTag: () => position,
  sign: (bytes: Uint8Array) => nodeDigest.keyed(secret, bytes),
};
const sealer = nodeId('n1');
const token = sealContext(secondContext, sealer, seal);

const tree = new MerkleTree();
const otherTree = new MerkleTree();
const changingTree = new MerkleTree();
const hashes = keys.map((_, i) => BigInt.asUintN(64, BigInt(i + 1) * 0x9e3779b97f4a7c15n));
const anyHash = turning(hashes);
for (const each of [tree, otherTree]) hashes.forEach((hash, leaf) => each.replace(leaf, 0n, hash));
otherTree.replace(500, 0n, 1n);
const anyLeaf = turning(Array.from({ length: 1024 }, (_, i) => (i * 619) % 1024));

const put: PutCommand = {
  ...{ key, value: VALUE, contexts: [token], putId: putId(hex(9)), writtenAt: 1_767_225_600_000 },
  ...{ attempt: 1, mode: 'causal', w: 2, dw: 1, strict: false, timeoutMs: 5000 },
};
const request = { type: 'put', ...put } as const;
const requestFrame = encodeClientRequest(7, request);
const limits = { valueBytesMax: 2 ** 20, requestTimeoutMs: 5000 };
const reply: ValueReply = {
  ...{ type: 'value', state: 'found', values: [VALUE], context: token, node: nodeId('n1') },
};
const replyFrame = encodeServerReply(7, reply);
const mail: readonly PeerMessage[] = Array.from({ length: 10 }, (_, i) =>
  i % 2 === 0
    ? { type: 'write', request: 2 ** 40 + i, key, record: secondBytes, durable: false, round: 0 }
    : { type: 'written', request: 2 ** 40 + i, durable: true },
);
const mailFrame = encodePeerFrame(mail)[0]!;
const kilobyte = encodeClientRequest(7, { type: 'put', ...put, value: new Uint8Array(1024) });

const announcements = history[0]!.type === 'create' ? history[0]!.founders : [];
export const book = {
  history,
  announcements: announcements.map(({ id }) => ({
    ...{ node: id, incarnation: 1, address: `ws://${id}:7400` },
  })),
};
const histogram = createHistogram();
const memberIds = new Set(ring.members.map(({ id }) => id).toSorted());
const latencies = new LatencyWindow();
let nowMs = 0;

const parsingSets = (): Prepared => {
  const parser = new RequestParser({ wordsMax: 1024, bytesMax: 2 ** 20, skipsLarge: false });
  const command = Buffer.from(`*3\r\n$3\r\nSET\r\n$6\r\ncart:0\r\n$100\r\n${'x'.repeat(100)}\r\n`);
  const call = (): ReturnType<RequestParser['next']> => {
    parser.push(command);
    return parser.next();
  };
  return { call, check: () => expect(call()?.type === 'command', 'a whole command is parsed') };
};

const writingValues = (): Prepared => {
  let bytes = 0;
  const writer = new ReplyWriter(({ length }) => (bytes += length));
  const call = (): void => {
    writer.write(VALUE, 2);
    writer.flush();
  };
  return { call, check: (calls) => expect(bytes > calls * VALUE.length, 'each value is written') };
};

const plain = (name: string, call: () => unknown): Case => ({ name, prepare: () => ({ call }) });
const inManual = (each: Case): Case => ({ ...each, isInManual: true });

export const PURE_CASES: readonly Case[] = [
  plain('an empty function', () => undefined),
  // Not through the ring view, which remembers the places of recent keys.
  plain('ring: hash a key to its partition', () =>
    partitionOf(positionOf(nodeDigest.md5, anyKey()), 256),
  ),
  plain('ring: preference list, cached', () => view.readersIn(anyPartition(), 'anyone')),
  plain('ring: preference list, 10 nodes', () =>
    preferenceList(ring.table, anyPartition(), memberIds, () => 'healthy'),
  ),
  plain('ring: place 256 partitions on 10 founders', () => placeHistory(history)),
  plain('record: write with context', () => written(second, secondContext, secondPut)),
  plain('record: write, lists full', () => written(long, longContext, longPut)),
  plain('record: merge newer over older', () => merge(first, second)),
  inManual(plain('record: merge two siblings', () => merge(second, other))),
  plain('record: merge, lists full', () => merge(longer, longerElsewhere)),
  plain('record: normal form, lists full', () => normalForm(long, RECORD_LIMITS)),
  plain('record: encode', () => encodeRecord(second, 'with-values')),
  plain('record: decode', () => decodeRecord(secondBytes)),
  plain('record: decode, lists full', () => decodeRecord(longBytes)),
  plain('context: seal', () => sealContext(secondContext, sealer, seal)),
  plain('context: open', () => openContext(token, seal)),
  plain('merkle: update one record', () => changingTree.replace(anyLeaf(), anyHash(), anyHash())),
  plain('merkle: find the one leaf that differs', () =>
    differences(tree.branches(), otherTree.branches()).map((branch) =>
      differences(tree.leavesOf(branch), otherTree.leavesOf(branch)),
    ),
  ),
  plain('merkle: encode a branch', () => tree.encodeBranch(3)),
  plain('client frame: encode a put', () => encodeClientRequest(7, request)),
  plain('client frame: decode a put', () => decodeClientRequest(requestFrame, limits)),
  plain('client frame: read its CBOR alone', () => readCbor(requestFrame)),
  plain('client frame: decode a put of 1 KiB', () => decodeClientRequest(kilobyte, limits)),
  plain('client frame: encode a value', () => encodeServerReply(7, reply)),
  plain('client frame: decode a value', () => decodeServerReply(replyFrame)),
  plain('peer frame: encode 10 messages', () => encodePeerFrame(mail)),
  plain('peer frame: decode 10 messages', () => decodePeerFrame(mailFrame)),
  inManual({ name: 'RESP: parse a SET', prepare: parsingSets }),
  { name: 'RESP: encode a value', prepare: writingValues },
  // A copy, since the digest of each book is remembered.
  plain('gossip: digest, 10 members', () =>
    digestOf({ history, announcements: book.announcements }),
  ),
  plain('histogram: perf_hooks', () => histogram.record(1234)),
  plain('histogram: trailing minute', () => latencies.record(1.25, (nowMs += 0.01))),
];
