/** The parts of sort keys as text. */
import * as assert from 'node:assert/strict';
import { parseSortKey, showSortKey } from '../../../src/client/datatypes/sort-key-text.ts';
import { sortKey } from '../../../src/client/index.ts';
import { suite } from '../../suite.ts';

const text = suite('sort keys as text');

text('what is printed reads back as the same key', () => {
  const texts = [
    '',
    ' a',
    '7',
    '1e+21',
    '2030-01-31',
    'a,b',
    'a · b',
    '"',
    '\\',
    '\0\n\u202e',
    'é',
  ];
  const parts = [...texts, -1.5, 1e21, -Infinity, new Date(0), new Date(8.64e15)];
  for (const key of parts.flatMap((a) => parts.map((b) => sortKey(a, b)))) {
    assert.deepEqual(parseSortKey(showSortKey(key)), key, showSortKey(key));
  }
});

text('a time is UTC unless it has a zone', () => {
  for (const typed of ['2030-01-31', '2030-01-31 00:00', '2030-01-30T23:00-01:00']) {
    assert.equal(showSortKey(parseSortKey(`${typed}, a,7`)), '2030-01-31T00:00:00.000Z · a · 7');
  }
});

text('doubtful parts are refused', () => {
  const dates = ['2030-02-30', '2030-01', '01/02/2030', '2030-01-31T25:00'];
  for (const typed of [...dates, '', 'a,', 'a, ,b', '"a', 'a\\', '\\q', '\\xff']) {
    assert.throws(() => parseSortKey(typed), RangeError, typed);
  }
});

text.run();
