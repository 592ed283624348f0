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
const writerOf = (code, ifIncomplete) => {
  const sent = [];
  const operate = async (key, commands) => {
    sent.push(`${key}: ${commands.map(([name]) => name).join(' ')}`);
    if (sent.length === 2) throw new CoterieError(code, 'refused');
    return { results: [] };
  };
  return { sent, writer: new KeyWriter({ operate }, new SendWindow(systemClock), 4, ifIncomplete) };
};

writes('an incomplete key is deleted only if that is wanted', async () => {
  for (const [ifIncomplete, last] of [
    ['delete', 'a: del'],
    ['keep', 'a: sadd'],
  ]) {
    const { sent, writer } = writerOf('VALUE_TOO_LARGE', ifIncomplete);
    assert.deepEqual([(await writer.write('a', TWO_PIECES)).type, sent.at(-1)], ['skipped', last]);
  }
});

writes('one key that fails stops no later one', async () => {
  const { writer } = writerOf('WRONG_TYPE', 'keep');
  await assert.rejects(writer.write('a', TWO_PIECES), { code: 'WRONG_TYPE' });
  assert.equal((await writer.write('b', TWO_PIECES)).type, 'copied');
});

writes.run();
