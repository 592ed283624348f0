/** The parts of `coterie import` that need no server. test/interop runs the whole command. */
import * as assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { ReplyReader } from '../../../src/cli/import/reply-reader.ts';
import { sourceAddressOf } from '../../../src/cli/import/source-address.ts';
import { writeKey } from '../../../src/cli/import/write-key.ts';
import { CoterieError } from '../../../src/core/base/errors.ts';
import { plain } from '../../core/datatypes/commands/one-key.ts';
import { suite } from '../../suite.ts';

const parts = suite('the parts of coterie import');

const byteByByte = (text) =>
  new ReplyReader(Readable.from([...text].map((each) => Buffer.from(each))));

parts('a URL gives the address, the login and the database', () => {
  for (const [text, ...expected] of [
    ['cache', 'cache', undefined, undefined, 'redis://cache:6379/0'],
    ['redis://pw@cache:1/', 'cache', undefined, 'pw', 'redis://cache:1/0'],
    ['rediss://ann:p%2Fw@[::1]/2', '::1', 'ann', 'p/w', 'rediss://[::1]:6379/2'],
  ]) {
    const { host, user, password, shown } = sourceAddressOf(text);
    assert.deepEqual([host, user, password, shown], expected);
  }
});

parts('a password with an unescaped character is not taken for an address', () => {
  for (const login of ['ann:12/34', 'ann:12#34', 'ann:12?34', ':12%']) {
    assert.throws(() => sourceAddressOf(`redis://${login}@cache`), /--from: expected/);
  }
});

parts('replies are read from chunks of any size, also after one that is too large', async () => {
  const array = '*3\r\n$3\r\na\r\n\r\n$-1\r\n*2\r\n$1\r\nb\r\n:-2\r\n';
  const reader = byteByByte(`${array}${array}$5\r\nab`);
  assert.equal(plain(await reader.next(3)), '-TOOLARGE it has more than 3 bytes');
  assert.deepEqual(plain(await reader.next(4)), ['a\r\n', null, ['b', -2n]]);
  await assert.rejects(reader.next(9), /closed the connection/);
  for (const text of ['$x\r\n', '$1\r\nab\r\n', '*1\r\n*1\r\n*1\r\n']) {
    await assert.rejects(byteByByte(text).next(9), /Redis protocol/);
  }
});

parts(
  'a write is repeated if its outcome is unknown, unless it is forbidden or a list',
  async () => {
    const failures = [
      new CoterieError('FORBIDDEN', 'no'),
      new CoterieError('TIMEOUT', 'late', { outcome: 'unknown' }),
      new CoterieError('TIMEOUT', 'late', { outcome: 'unknown' }),
    ];
    const client = {
      operate: async () =>
        failures.length > 0 ? Promise.reject(failures.shift()) : { results: [] },
    };
    const write = (dueMs, type = 'set') =>
      writeKey(client, Uint8Array.of(1), { type, entries: [[Uint8Array.of(2)]], dueMs });
    assert.deepEqual(await write(performance.now()), { type: 'gone' });
    await assert.rejects(write(), { code: 'FORBIDDEN' });
    await assert.rejects(write(undefined, 'list'), { code: 'TIMEOUT' });
    assert.deepEqual(await write(), { type: 'copied', bytes: 1 });
  },
);

parts.run();
