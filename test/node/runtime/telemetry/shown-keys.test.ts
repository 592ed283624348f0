import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { databaseKey } from '../../../../src/core/base/databases.ts';
import { unreachable } from '../../../../src/core/base/errors.ts';
import { rowKey } from '../../../../src/core/base/row-keys.ts';
import { showingKeys } from '../../../../src/node/runtime/telemetry/shown-keys.ts';
import { suite } from '../../../suite.ts';

const test = suite('keys in the log');

const logged = (how, event, key) => {
  const lines = [];
  const trace = { log: (_level, _event, facts) => lines.push(facts) };
  showingKeys(trace, how, nodeDigest).log('warn', event, { key });
  return lines[0].key;
};

test('a key is logged up to its first colon, and then as the hash of all of it', () => {
  for (const [key, prefix] of [
    ['sess:alice', 'sess:'],
    ['sess:alice:cart', 'sess:'],
    ['alice', ''],
    ['a\n\xff:b', 'a\\n\\xff:'],
    [`${'k'.repeat(1000)}:b`, `${'k'.repeat(256)}…`],
    [rowKey('chat:alice', 'at:1'), 'chat:'],
    [rowKey('alice', 'at:1'), ''],
    [databaseKey(3, 'sess:alice'), 'sess:'],
  ]) {
    const hash = logged('hashed', 'hint.refused', key);
    assert.match(hash, /^#[\da-f]{12}$/);
    assert.equal(logged('prefix', 'hint.refused', key), prefix + hash);
  }
});

test('keys that need repair and declared prefixes are whole, unless all keys are hashed', () => {
  const repairs = ['record.corrupt', 'record.old', 'strong.damaged', 'strong.dropped'];
  for (const event of [...repairs, 'strong.declared']) {
    assert.equal(logged('prefix', event, 'lock:a:'), 'lock:a:');
    assert.match(logged('hashed', event, 'lock:a:'), /^#[\da-f]{12}$/);
  }
});

test('the error for an unknown message, which is logged, quotes only its type', () => {
  assert.throws(() => unreachable({ type: 'odd', key: 'sess:alice' }), {
    message: 'unreachable: {"type":"odd"}',
  });
});

test.run();
