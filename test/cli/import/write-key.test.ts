/** How a collection of several pieces is written, when the cluster refuses one of them. */
import * as assert from 'node:assert/strict';
import { systemClock } from '../../../src/adapters/system-clock.ts';
import { KeyWriter } from '../../../src/cli/import/write-key.ts';
import { SendWindow } from '../../../src/cli/shared/send-window.ts';
import { CoterieError } from '../../../src/client/index.ts';
import { suite } from '../../suite.ts';

const writes = suite('writing a key in pieces');

const TWO_PIECES = { type: 'set', entries: [[Buffer.from('aaa')], [Buffer.from('bbb')]] };

/** The cluster refuses the second request with `code`. */
const writerOf = (code, ifIncomplete, details) => {
  const sent = [];
  const operate = async (key, commands) => {
    sent.push(`${key}: ${commands.map(([name]) => name).join(' ')}`);
    if (sent.length === 2) throw new CoterieError(code, 'refused', details);
    return { results: [] };
  };
  return { sent, writer: new KeyWriter({ operate }, new SendWindow(systemClock), 4, ifIncomplete) };
};

writes('an incomplete key is deleted only if that is wanted', async () => {
  for (const [ifIncomplete, last] of [
    ['delete', 'a: del'],
    ['keep', 'a: exists sadd'],
  ]) {
    const { sent, writer } = writerOf('VALUE_TOO_LARGE', ifIncomplete);
    assert.deepEqual([(await writer.write('a', TWO_PIECES)).type, sent.at(-1)], ['skipped', last]);
  }
});

writes('a full cache keeps no incomplete key', async () => {
  const { sent, writer } = writerOf('INSUFFICIENT_STORAGE', 'keep', { cacheFull: true });
  const { isCacheFull } = await writer.write('a', TWO_PIECES);
  assert.deepEqual([isCacheFull, sent.length, sent.at(-1)], [true, 3, 'a: del']);
});

writes('a key that is evicted between its pieces does not count as copied', async () => {
  const sent = [];
  const operate = async (_, [[name]]) => (sent.push(name), { results: [0n] });
  const writer = new KeyWriter({ operate }, new SendWindow(systemClock), 4);
  assert.match((await writer.write('a', TWO_PIECES)).reason, /evicted or deleted/);
  assert.deepEqual(sent, ['del', 'exists', 'del']);
});

writes('one key that fails stops no later one', async () => {
  const { writer } = writerOf('WRONG_TYPE', 'keep');
  await assert.rejects(writer.write('a', TWO_PIECES), { code: 'WRONG_TYPE' });
  assert.equal((await writer.write('b', TWO_PIECES)).type, 'copied');
});

writes.run();
