/** The setting `memory`, and the limits that follow from it. */
import * as assert from 'node:assert/strict';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { limitsOf } from '../../../../src/node/runtime/config/datatype-limits.ts';
import { valueIn } from '../../../../src/node/runtime/config/limits.ts';
import { SIZED_BY_MEMORY, allClientsBytesOf } from '../../../../src/node/runtime/config/memory.ts';
import {
  configFrom,
  configWith,
  effectiveSettings,
} from '../../../../src/node/runtime/config/settings.ts';
import { suite } from '../../../suite.ts';

const memory = suite('the memory of a node');

const MiB = 2 ** 20;
const settingsOf = (given) => effectiveSettings({ flags: new Map(), environment: {}, ...given });
const sizesOf = (config) => SIZED_BY_MEMORY.map((name) => valueIn(config, name) / MiB);
const originOf = (given, name) =>
  settingsOf(given).find((each) => each.setting.name === name).origin;

memory('sizes caches and totals, from a flag, a variable, a file, a container or a program', () => {
  const configs = [
    { flags: new Map([['memory', '512MiB']]), containerBytes: 4096 * MiB },
    { environment: { COTERIE_MEMORY: '512Mi' } },
    { file: { path: 'node.json', content: { memory: 512 * MiB } } },
    { containerBytes: 512 * MiB },
  ].map((given) => configFrom(settingsOf(given)));
  for (const config of [...configs, configWith({}, '512MiB')])
    assert.deepEqual(sizesOf(config), [32, 32, 32, 16, 64, 128]);
  assert.equal(originOf({ containerBytes: 512 * MiB }, 'memory'), 'container');
  assert.equal(originOf({ containerBytes: 512 * MiB }, 'replica.rowCacheBytes'), 'memory');
});

memory('changes nothing if it is absent or 0', () => {
  assert.deepEqual(configWith({}), DEFAULT_CONFIG);
  const off = { environment: { COTERIE_MEMORY: '0' }, containerBytes: 512 * MiB };
  assert.deepEqual(configFrom(settingsOf(off)), DEFAULT_CONFIG);
  assert.equal(allClientsBytesOf(DEFAULT_CONFIG), 512 * MiB);
});

memory('yields to a limit that is set, even to its default', () => {
  const config = configWith({ replica: { rowCacheBytes: '64MiB', logBytes: '2MiB' } }, '512MiB');
  assert.deepEqual(sizesOf(config), [64, 32, 32, 2, 64, 128]);
});

memory('is refused if it is too small, but a small container gets the smallest sizes', () => {
  assert.throws(() => settingsOf({ flags: new Map([['memory', '512']]) }), {
    name: 'RangeError',
    message: '--memory: expected at least 384 MiB, or 0 for no budget, found "512"',
  });
  assert.deepEqual(configFrom(settingsOf({ containerBytes: 128 * MiB })), configWith({}, '384MiB'));
  assert.throws(() => configWith({ memory: '1GiB' }), /an option of startNode itself/);
});

memory('never lowers what one client may send or get', () => {
  for (const size of ['384MiB', '1GiB', '1024GiB']) {
    const config = configWith({}, size);
    assert.deepEqual(limitsOf(config), limitsOf(DEFAULT_CONFIG));
    for (const name of ['links', 'clientBufferBytesMax', 'peerBufferBytesMax'])
      assert.deepEqual(config[name], DEFAULT_CONFIG[name]);
  }
  assert.equal(
    allClientsBytesOf(configWith({ clientBufferBytesMax: '1GiB' }, '512MiB')),
    3072 * MiB,
  );
});

memory.run();
