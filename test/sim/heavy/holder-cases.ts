/** The heaviest uses of what a signed token allows. Each has the form of a case of `cases.ts`. */
import { rowKey } from '../../../src/core/base/row-keys.ts';
import {
  SIGNED_COMMANDS,
  SIGNED_FIELDS,
} from '../../../src/node/clients/client-api/signed-requests.ts';
import { CASES, put } from './cases.ts';
import { CONFIG } from './sizes.ts';

const timeoutMs = 30_000;

/** A command of the Redis port becomes an operation. */
const requestOf = (sent) => {
  if (sent.requests) return { ...sent, timeoutMs, requests: sent.requests.map(requestOf) };
  // The payload is small, since subscribers pay for the bytes of a message.
  if (sent.payload) return { ...sent, timeoutMs, payload: Buffer.from('m') };
  if (sent.type) return { ...sent, timeoutMs };
  const [name, key, ...words] = Array.isArray(sent) ? sent : sent.split(' ');
  // A holder pops one element at a time.
  const args = /^[LR]POP$/.test(name) ? [] : words.map((word) => Buffer.from(String(word)));
  return { type: 'operate', key, commands: [{ name: name.toLowerCase(), args }], timeoutMs };
};

/** Returns the type of a request, or the command of an operation. */
export const kindOf = ({ type, commands }) => (commands ? `operate ${commands[0].name}` : type);
export const HOLDER_KINDS = [
  ...Object.keys(SIGNED_FIELDS),
  ...[...SIGNED_COMMANDS].map((name) => `operate ${name}`),
].filter((kind) => kind !== 'operate');

const times = (length, each) => Array.from({ length }, (_, at) => each(at));
const DEAD = { group: 'dead', range: { from: '', reverse: false } };
const deadRows = () =>
  times(300, (at) => ({ ...put(rowKey('dead', `${at}`), ''), value: 'tombstone' }));
const siblings = (key) => () => times(60, () => put(key, 'v'.repeat(CONFIG.valueBytesMax / 16)));
const strongSet = (key) => () => [['SADD', key, ...times(2000, String)]];

/** These ask for much work with a small request, and get a small answer. */
const HIDDEN_WORK = [
  ['range of deleted rows', { type: 'range', ...DEAD, limit: 1 }, deadRows],
  ['watch-group of deleted rows', { type: 'watch-group', ...DEAD }, deadRows],
  // The node that is asked owns only some of these keys.
  ...['a', 'b', 'c', 'd'].flatMap((name) => [
    [
      `get of the newest sibling of ${name}`,
      { type: 'get', key: name, mode: 'last-write-wins' },
      siblings(name),
    ],
    [`put beside the siblings of ${name}`, put(name, 'v')],
    [`SISMEMBER of strong:${name}`, `SISMEMBER strong:${name} 1`, strongSet(`strong:${name}`)],
    [`SADD to strong:${name}`, `SADD strong:${name} m`],
  ]),
].map(([name, sent, before]) => ({ name, before, send: () => [sent] }));

/**
 * The case DEL names many keys, which an operation cannot. The DEL of a strong key is paid for by
 * the client that filled the key.
 */
const LEFT_OUT = new Set(['DEL', 'DEL of a strong key']);

export const HOLDER_CASES = [...CASES, ...HIDDEN_WORK]
  .filter(
    ({ name, send }) =>
      !LEFT_OUT.has(name) && HOLDER_KINDS.includes(kindOf(requestOf(send(0, 1)[0]))),
  )
  .map((each) => ({ ...each, requests: each.send(0, 1).map(requestOf) }));
