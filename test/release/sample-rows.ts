/** Rows of every kind, and the check that they all are there. */
import * as assert from 'node:assert/strict';

const LONGEST = ['g'.repeat(1000), 's'.repeat(24)];
const BINARY = [Uint8Array.of(0, 255), Uint8Array.of(255, 0)];
/** Has the bytes of the row ['room', 'alice'] as they are packed. */
const LOOK_ALIKE = '\0\x04roomalice';

export const writeRows = async (db, { sortKey }) => {
  await db.put('room', 'plain');
  await db.put(LOOK_ALIKE, 'look-alike');
  for (const sort of ['', 'alice', 'bob', 'carol']) await db.put(['room', sort], `is ${sort}`);
  await db.put(['room', 'alice'], 'sibling');
  await db.delete(['room', 'bob']);
  for (const n of [10, 2, -1]) await db.put(['readings', sortKey(n, new Date(0), 'x')], `${n}`);
  await db.put(LONGEST, 'longest');
  await db.put(BINARY, 'binary');
};

export const textsIn = async (rows) => {
  const texts = [];
  for await (const row of rows) texts.push(row.texts().toSorted().join('+'));
  return texts;
};

export const checkRows = async (db, { sortKey }) => {
  assert.deepEqual(await textsIn(db.range('room')), ['is ', 'is alice+sibling', 'is carol']);
  assert.equal((await db.get(['room', 'bob'])).state, 'deleted');
  assert.deepEqual(await textsIn(db.range('readings')), ['-1', '2', '10']);
  for (const [key, text] of [
    ['room', 'plain'],
    [LOOK_ALIKE, 'look-alike'],
    [['readings', sortKey(2, new Date(0), 'x')], '2'],
    [LONGEST, 'longest'],
    [BINARY, 'binary'],
  ]) {
    assert.equal((await db.get(key)).text(), text);
  }
};
