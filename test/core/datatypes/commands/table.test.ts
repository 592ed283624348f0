/** What the comparison with a real server (test/interop) cannot show: time, limits and states. */
import * as assert from 'node:assert/strict';
import { COMMANDS } from '../../../../src/core/datatypes/commands/table.ts';
import { suite } from '../../../suite.ts';
import { oneKey } from './one-key.ts';

const commands = suite('the commands of one key');

commands('a string that holds an integer is a counter, and keeps its expiry', () => {
  const { run } = oneKey();
  assert.equal(run('set', 5, 'EX', 10), '+OK');
  assert.deepEqual([run('incr'), run('append', 0), run('decrby', 2)], [6n, 2n, 58n]);
  assert.deepEqual([run('get'), run('pttl'), run('getrange', -1, 5)], ['58', 10_000n, '8']);
  assert.deepEqual([run('set', 'x', 'NX', 'GET'), run('set', 'y', 'XX', 'GET')], ['58', '58']);
  assert.deepEqual([run('get'), run('ttl')], ['y', -1n]);
});

commands('a key is gone at its expiry, and a new one does not inherit it', () => {
  const key = oneKey();
  key.run('hset', 'a', 1);
  assert.deepEqual([key.run('pexpire', 1500, 'GT'), key.run('pexpire', 1500, 'LT')], [0n, 1n]);
  key.nowMs += 1499;
  assert.deepEqual([key.run('type'), key.run('pttl'), key.run('ttl')], ['+hash', 1n, 0n]);
  key.nowMs += 1;
  assert.deepEqual([key.run('type'), key.run('ttl'), key.run('persist')], ['+none', -2n, 0n]);
  assert.deepEqual([key.run('sadd', 'm'), key.run('ttl')], [1n, -1n]);
});

commands('an expiry beyond the last date is cut down to it, and one that overflows refused', () => {
  const { run } = oneKey();
  run('set', 'v', 'PXAT', 2n ** 63n - 1n);
  assert.equal(run('pexpiretime'), 8_640_000_000_000_000n);
  assert.equal(run('pexpire', 2n ** 63n - 1n), "-ERR invalid expire time in 'pexpire' command");
});

commands('members and fields may be as long as a value', () => {
  const { run } = oneKey();
  const long = '\xff'.repeat(900_000);
  assert.equal(run('sadd', long), 1n);
  assert.ok(run('smembers')[0] === long);
  assert.match(run('sadd', `${long}x`), /^-TOOLARGE .* rows of a group/);
});

commands('the size of a key is that of its content, with 16 bytes for each entry', () => {
  for (const [line, expected] of [
    ['get', null],
    ['set abc', 3n],
    ['incrby 1000', 4n],
    ['hset a bc d e', 37n],
    ['sadd ab', 18n],
    ['zadd 1 ab', 18n],
    ['rpush a bc', 35n],
  ]) {
    const { run } = oneKey();
    run(...line.split(' '));
    assert.equal(run('memory'), expected, line);
  }
});

commands('a scan answers in one page', () => {
  const { run } = oneKey();
  run('hset', 'a1', 'x', 'b', 'y', 'a2', 'z');
  assert.deepEqual(run('hscan', 0, 'MATCH', 'a*', 'COUNT', 1), ['0', ['a1', 'x', 'a2', 'z']]);
  assert.deepEqual(run('hscan', 0, 'NOVALUES'), ['0', ['a1', 'b', 'a2']]);
  assert.match(run('hscan', 0, 'MATCH', '*'.repeat(1025)), /^-TOOLARGE/);
});

commands('a command that reads or fails leaves the very same state', () => {
  let checked = 0;
  for (const first of [['get'], ['set', 'v'], ['incr'], ['sadd', '1'], ['hset', '1', 'v']]) {
    for (const [name, { isWrite }] of COMMANDS) {
      for (const args of [[], [1], [1, 1], ['x', 'x'], [1, 'x', 1]]) {
        const key = oneKey();
        key.run(...first);
        const before = key.state;
        const result = key.result(name, ...args);
        if (isWrite && result?.type !== 'error') continue;
        assert.equal(key.state, before, `${name} ${args} after ${first}`);
        checked += 1;
      }
    }
  }
  assert.ok(checked > 500);
});

commands.run();
