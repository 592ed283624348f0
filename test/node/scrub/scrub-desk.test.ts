/** When the scrub looks at the next rows, and what it makes of damaged hints. */
import * as assert from 'node:assert/strict';
import { keyOfText, nodeId } from '../../../src/core/base/ids.ts';
import { EMPTY_RECORD } from '../../../src/core/record/record.ts';
import { DEFAULT_CONFIG } from '../../../src/node/config/config.ts';
import { ScrubDesk } from '../../../src/node/scrub/scrub-desk.ts';
import type { ScrubDeskParts } from '../../../src/node/scrub/scrub-desk.ts';
import { hintKey } from '../../../src/node/storage/stored.ts';
import { randomStream } from '../../../src/sim/runtime/random.ts';
import { suite } from '../../suite.ts';

const desks = suite('the scrub desk');

desks('a round that crashed the actor goes on at once, and not a day later', () => {
  const desk = new ScrubDesk({
    random: randomStream(1, 'scrub'),
    config: DEFAULT_CONFIG,
    admission: { begin: () => undefined },
    ring: { inForce: { partitions: 1, table: [[]] } },
    store: {
      audit: {
        checkLog: () => {
          throw new Error('MDB_PAGE_NOTFOUND');
        },
      },
    },
  } as unknown as ScrubDeskParts);
  assert.ok(desk.restMs() > 0);
  assert.throws(() => desk.checkSlice(), /MDB_PAGE_NOTFOUND/);
  assert.equal(desk.restMs(), 0);
});

desks('dates the hints that it mends as the replica dates others', () => {
  const dates: number[] = [];
  const name = hintKey(nodeId('b'), keyOfText('k'));
  const hints = {
    look: () => ({ rows: 1, damaged: [name] }),
    keep: (_target: unknown, _key: unknown, nowMs: number) => dates.push(nowMs),
    recount: () => undefined,
  };
  const desk = new ScrubDesk({
    random: randomStream(1, 'scrub'),
    clock: { wallMs: () => 0 },
    clocks: { nowMs: () => 1_767_225_600_000 },
    trace: { log: () => undefined },
    config: DEFAULT_CONFIG,
    admission: { begin: () => undefined },
    ring: { inForce: { partitions: 1, table: [[]] }, nodes: () => [nodeId('b')] },
    replica: { read: () => EMPTY_RECORD },
    store: {
      audit: { checkLog: () => ({ rows: 0, damaged: 0, done: true }) },
      change: (make: () => void) => make(),
      hints,
    },
    tell: () => undefined,
  } as unknown as ScrubDeskParts);
  desk.checkSlice();
  desk.checkSlice();
  assert.deepEqual(dates, [1_767_225_600_000]);
});

desks.run();
