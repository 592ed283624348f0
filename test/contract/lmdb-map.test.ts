/** The size of the map, in address spaces that the machine of the tests may not have. */
import * as assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { openMapped } from '../../src/adapters/lmdb-map.ts';
import { suite } from '../suite.ts';

const maps = suite('the map of a data file');
const GiB = 2 ** 30;

/** All sizes are in GiB. `gap` is the largest map that the system grants. */
const mapOf = ({ file = 0, bits = 47, allowed = Infinity, gap = Infinity }) => {
  const open = ({ mapSize }) => {
    if (mapSize <= gap * GiB) return mapSize;
    throw Object.assign(new Error('Cannot allocate memory'), { code: constants.errno.ENOMEM });
  };
  const space = { totalBytes: 2 ** bits, allowedBytes: allowed * GiB };
  // The file is a mock, since NTFS would allocate all of a real one.
  const { statSync } = fs;
  fs.statSync = () => ({ size: file * GiB });
  syncBuiltinESMExports();
  try {
    const { opened, bytesMax } = openMapped(join(tmpdir(), 'absent'), 'serve', open, space);
    return { size: opened / GiB, max: bytesMax / GiB };
  } finally {
    fs.statSync = statSync;
    syncBuiltinESMExports();
  }
};

maps('a file may outgrow its map only where address space is ample', () => {
  assert.deepEqual(mapOf({ file: 130 }), { size: 520, max: Infinity });
  for (const scarce of [{ bits: 39 }, { allowed: 100 }, { gap: 3 }]) {
    const { size, max } = mapOf({ file: 1, ...scarce });
    assert.equal(max, size);
  }
});

maps('a file of 130 GiB opens in 39 bits, with half of the possible room or more', () => {
  const { size } = mapOf({ file: 130, bits: 39, gap: 170 });
  assert.ok(size >= 150 && size <= 170, `${size}`);
  assert.throws(() => mapOf({ file: 180, bits: 39, gap: 170 }), /needs 180.* of address space/);
});

maps('under a limit, memory and scripts keep their share until the file needs it', () => {
  assert.equal(mapOf({ allowed: 4 + 352 / 1024 }).size, 2);
  assert.equal(mapOf({ allowed: 0.5 }).size, 112 / 1024);
  assert.equal(mapOf({ allowed: 4, file: 3 }).size, 3 + 1 / 16);
  assert.equal(mapOf({ allowed: 14 }).size, 3);
  assert.equal(mapOf({ allowed: 14, file: 3 }).size, 6);
  assert.throws(() => mapOf({ allowed: 4, file: 4 }), /address space/);
});

maps.run();
