/** Whether a backup of a partition has every write: RULES C4, for a reader. */
import * as assert from 'node:assert/strict';
import { meetsEveryWrite } from '../../../src/core/backup/backup.ts';
import type { Reading } from '../../../src/core/backup/backup.ts';
import { suite } from '../../suite.ts';

const backups = suite('what a backup has read');

const whole: Reading = { register: 5, owners: 3, isComplete: true };
const CASES: readonly [string, readonly Reading[], boolean][] = [
  ['two of three complete owners meet every write of two', [whole, whole], true],
  ['one does not', [whole, 'silent', 'silent'], false],
  ['who gave it away meanwhile does not count', [whole, 'changed', 'changed'], false],
  ['nor who owns it no more', [whole, { ...whole, isComplete: false }], false],
  ['nor two that saw different owners', [whole, { ...whole, register: 6 }], false],
  ['two of one register among others', [whole, { ...whole, register: 6 }, whole], true],
  ['nor one of two that are left of three', [{ ...whole, owners: 2 }], false],
  ['both of them do', Array<Reading>(2).fill({ ...whole, owners: 2 }), true],
  ['of four two are too few', Array<Reading>(2).fill({ ...whole, owners: 4 }), false],
  ['a single owner is enough of one', [{ ...whole, owners: 1 }], true],
];
for (const [name, readings, expected] of CASES) {
  backups(name, () => assert.equal(meetsEveryWrite(readings, { n: 3, w: 2 }), expected));
}

backups.run();
