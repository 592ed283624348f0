/**
 * Either side of the bare copy: the least that a move has to do, with LMDB and `ws` and none of
 * coterie's code. The sender reads sorted pages, each in a short transaction. The receiver checks
 * the CRC of each row, hashes its key, and acknowledges a page once it is on disk.
 *
 *   page  =  rows of:  key length (2) │ value length (4) │ key │ value, which ends with its CRC-32
 */
import { hash } from 'node:crypto';
import { on, once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { crc32 } from 'node:zlib';
import { open } from 'lmdb';
import type { Database } from 'lmdb';
import { WebSocket, WebSocketServer } from 'ws';
import { answerQuestions } from '../support/worker.ts';

export type Question =
  | { readonly type: 'receive'; readonly file: string }
  | { readonly type: 'send'; readonly file: string; readonly port: number };
export type Copied = { readonly rows: number; readonly bytes: number; readonly seconds: number };
/** The receiver answers with its port. */
export type Answer = number | Copied;

const HOST = '127.0.0.1';
const PAGE_BYTES = 2 ** 20;
const PAGES_UNDER_WAY = 4;
const HEAD_BYTES = 6;

type Table = Database<Buffer, Buffer>;

const recordsIn = (path: string): Table => {
  const binary = { keyEncoding: 'binary', encoding: 'binary' } as const;
  const root = open({ path, noSubdir: true, overlappingSync: false, ...binary });
  return root.openDB({ name: 'records', ...binary });
};

/** Returns how many rows the page had. */
const store = async (table: Table, page: Buffer): Promise<number> => {
  let rows = 0;
  await table.batch(() => {
    for (let at = 0; at < page.length; rows++) {
      const keyEnd = at + HEAD_BYTES + page.readUInt16BE(at);
      const end = keyEnd + page.readUInt32BE(at + 2);
      const key = page.subarray(at + HEAD_BYTES, keyEnd);
      if (crc32(page.subarray(keyEnd, end - 4)) !== page.readUInt32BE(end - 4)) {
        throw new Error('a row of the bare copy is damaged');
      }
      hash('md5', key, 'binary');
      void table.put(key, page.subarray(keyEnd, end));
      at = end;
    }
  });
  return rows;
};

const receive = async (file: string): Promise<number> => {
  const table = recordsIn(file);
  const server = new WebSocketServer({ host: HOST, port: 0, perMessageDeflate: false });
  server.on('connection', (socket) =>
    socket.on('message', async (page: Buffer) => socket.send(`${await store(table, page)}`)),
  );
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
};

function* pagesOf(table: Table): Generator<Buffer> {
  for (let start = Buffer.alloc(1); ;) {
    const parts: Buffer[] = [];
    let bytes = 0;
    for (const { key, value } of table.getRange({ start })) {
      const head = Buffer.allocUnsafe(HEAD_BYTES + key.length);
      head.writeUInt16BE(key.length, 0);
      head.writeUInt32BE(value.length, 2);
      head.set(key, HEAD_BYTES);
      parts.push(head, value);
      bytes += head.length + value.length;
      if (bytes >= PAGE_BYTES) break;
    }
    if (bytes === 0) return;
    start = Buffer.concat([parts.at(-2)!.subarray(HEAD_BYTES), Buffer.alloc(1)]);
    yield Buffer.concat(parts, bytes);
  }
}

const send = async (file: string, port: number): Promise<Copied> => {
  const table = recordsIn(file);
  // A mask of zeros saves a pass over the bytes, as on the links between nodes.
  const options = { perMessageDeflate: false, generateMask: (mask: Buffer) => mask.fill(0) };
  const socket = new WebSocket(`ws://${HOST}:${port}`, options);
  await once(socket, 'open');
  const acknowledgements = on(socket, 'message', { close: ['close'] });
  let [rows, bytes, underWay] = [0, 0, 0];
  const acknowledged = async (): Promise<void> => {
    const { done, value } = await acknowledgements.next();
    if (done === true) throw new Error('the receiver of the bare copy has ended');
    rows += Number(value[0]);
    underWay -= 1;
  };
  const beganMs = performance.now();
  for (const page of pagesOf(table)) {
    socket.send(page);
    bytes += page.length;
    if (++underWay === PAGES_UNDER_WAY) await acknowledged();
  }
  await Promise.all(Array.from({ length: underWay }, acknowledged));
  return { rows, bytes: bytes - rows * HEAD_BYTES, seconds: (performance.now() - beganMs) / 1000 };
};

answerQuestions<Question, Answer>((question) =>
  question.type === 'receive' ? receive(question.file) : send(question.file, question.port),
);
