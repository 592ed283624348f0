/** The tallies of writes and reads, by table. */
import * as assert from 'node:assert/strict';
import { nodeId } from '../../../src/core/base/ids.ts';
import {
  durableLacking,
  isScribe,
  isSettled,
  ownersWithout,
  firstRecipients,
  recordAck,
  recordRefusal,
  replaceSilent,
  planWrite,
  startWrite,
  toSync,
  writeVerdict,
} from '../../../src/core/quorum/quorum.ts';
import type { WriteTally } from '../../../src/core/quorum/quorum.ts';
import {
  answersLacking,
  askNext,
  readVerdict,
  recordAnswer,
  recordReadRefusal,
  startRead,
} from '../../../src/core/quorum/read-tally.ts';
import { EMPTY_RECORD } from '../../../src/core/record/record.ts';
import { suite } from '../../suite.ts';

const quorum = suite('quorums');
const [a, b, c, d, e] = ['a', 'b', 'c', 'd', 'e'].map(nodeId) as [
  ReturnType<typeof nodeId>,
  ReturnType<typeof nodeId>,
  ReturnType<typeof nodeId>,
  ReturnType<typeof nodeId>,
  ReturnType<typeof nodeId>,
];
const up = [a, b, c].map((node) => ({ node, reachable: true }));
const wish = { w: 2, dw: 1, strict: false } as const;

const verdicts: readonly [string, WriteTally, 'pending' | 'won' | 'lost'][] = [
  ['nobody answered yet', startWrite(planWrite(up, []), wish), 'pending'],
  ['one ack of two', recordAck(startWrite(planWrite(up, []), wish), a, true), 'pending'],
  [
    'one ack twice is one',
    recordAck(recordAck(startWrite(planWrite(up, []), wish), a, true), a, true),
    'pending',
  ],
  [
    'two acks, none durable',
    recordAck(recordAck(startWrite(planWrite(up, []), wish), a, false), b, false),
    'pending',
  ],
  [
    'two acks, one durable',
    recordAck(recordAck(startWrite(planWrite(up, []), wish), a, false), b, true),
    'won',
  ],
  [
    'dw = 0 wants no disk',
    recordAck(recordAck(startWrite(planWrite(up, []), { ...wish, dw: 0 }), a, false), b, false),
    'won',
  ],
  [
    'two refusals leave one',
    recordRefusal(recordRefusal(startWrite(planWrite(up, []), wish), b), c),
    'lost',
  ],
  [
    'two acks where three disks are wanted and the third refuses',
    [a, b].reduce(
      (tally, node) => recordAck(tally, node, true),
      recordRefusal(startWrite(planWrite(up, []), { ...wish, dw: 3 }), c),
    ),
    'lost',
  ],
  [
    'the same where a spare may still write',
    [a, b].reduce(
      (tally, node) => recordAck(tally, node, true),
      recordRefusal(startWrite(planWrite(up, [d]), { ...wish, dw: 3 }), c),
    ),
    'pending',
  ],
  [
    'a spare may still answer',
    recordRefusal(recordRefusal(startWrite(planWrite(up, [d]), wish), b), c),
    'pending',
  ],
  [
    'strict, no spare can make up for owners that refuse',
    recordRefusal(recordRefusal(startWrite(planWrite(up, [d]), { ...wish, strict: true }), b), c),
    'lost',
  ],
];
for (const [name, tally, expected] of verdicts) {
  quorum(`a write: ${name} is ${expected}`, () => assert.equal(writeVerdict(tally), expected));
}

quorum('strict counts real owners only, in acks and on disk', () => {
  const some = [a, b, c].map((node) => ({ node, reachable: node !== c }));
  const tally = startWrite(planWrite(some, [d]), { w: 2, dw: 2, strict: true });
  const withFallback = recordAck(recordAck(tally, a, true), d, true);
  assert.equal(writeVerdict(withFallback), 'pending');
  assert.equal(writeVerdict(recordAck(withFallback, b, true)), 'won');
});

quorum('while a partition moves, a strict write is for those who stay owners', () => {
  const plan = { ...planWrite(up, [], [d]), scribes: [c, a, b] };
  const strict = { w: 2, dw: 2, strict: true } as const;
  const tally = startWrite(plan, strict, { next: [a, b, d], register: 1 });
  assert.deepEqual(tally.scribes, [a, b, c], 'their disks first');
  const acked = recordAck(recordAck(tally, c, true), a, true);
  assert.equal(writeVerdict(acked), 'pending', 'one of them');
  assert.equal(writeVerdict(recordRefusal(acked, b)), 'pending', 'the newcomer may still have it');
  assert.equal(writeVerdict(recordRefusal(recordRefusal(acked, b), d)), 'lost');
  const heirs = recordAck(recordRefusal(acked, b), d, false);
  assert.equal(writeVerdict(heirs), 'pending', 'a power cut may follow the step');
  assert.equal(writeVerdict(recordAck(heirs, d, true)), 'won');
  assert.ok(isScribe(tally, d) && !isScribe({ ...tally, dw: 0 }, d), 'so it is asked to');
  const withB = recordAck(acked, b, false);
  assert.deepEqual(
    [writeVerdict(withB), durableLacking(withB), toSync(withB)],
    ['pending', 1, [b]],
  );
  const inMemory = [c, a, b].reduce((so, node) => recordAck(so, node, false), tally);
  assert.deepEqual(toSync(inMemory), [a, b, c]);
});

quorum('an unreachable owner is replaced at once, with a hint that names it', () => {
  const some = [a, b, c].map((node) => ({ node, reachable: node !== b }));
  assert.deepEqual(firstRecipients(startWrite(planWrite(some, [d, e]), wish)), [
    { node: a },
    { node: d, hintFor: b },
    { node: c },
  ]);
});

quorum(
  'who is silent is replaced by the next spare, who refused at once, and no spare serves twice',
  () => {
    const tally = recordAck(startWrite(planWrite(up, [d, e]), wish), a, false);
    const silent = replaceSilent(tally, 'all-silent');
    assert.deepEqual(silent.added, [
      { node: d, hintFor: b },
      { node: e, hintFor: c },
    ]);
    assert.deepEqual(replaceSilent(silent.tally, 'all-silent').added, []);
    const refused = replaceSilent(recordRefusal(tally, b), 'refused');
    assert.deepEqual(refused.added, [{ node: d, hintFor: b }]);
  },
);

quorum('a spare that is lost before its turn is passed over', () => {
  const tally = recordRefusal(startWrite(planWrite(up, [d, e]), wish), d);
  assert.deepEqual(replaceSilent(recordRefusal(tally, b), 'refused').added, [
    { node: e, hintFor: b },
  ]);
});

quorum('a write is settled when each owner or a stand-in for it has it', () => {
  let tally = replaceSilent(
    recordAck(startWrite(planWrite(up, [d]), wish), a, true),
    'all-silent',
  ).tally;
  tally = recordAck(tally, c, false);
  assert.deepEqual(ownersWithout(tally), [b]);
  assert.equal(isSettled(tally), false);
  assert.equal(isSettled(recordAck(tally, d, false)), true);
  assert.deepEqual(toSync(tally), [c]);
});

quorum('a read is won by R answers that count; a fallback that holds nothing never does', () => {
  let tally = askNext(startRead([a, b, d], { r: 2, strict: false }), 2);
  tally = recordAnswer(tally, a, 'owner', undefined);
  assert.equal(readVerdict(tally), 'pending');
  tally = recordAnswer(tally, b, 'fallback', undefined);
  assert.equal(answersLacking(tally), 1);
  assert.equal(readVerdict(tally), 'pending');
  tally = recordReadRefusal(askNext(tally, 1), d);
  assert.equal(readVerdict(tally), 'lost');
  assert.equal(readVerdict(recordAnswer(tally, d, 'fallback', EMPTY_RECORD)), 'won');
});

quorum('a strict read does not count what a fallback holds', () => {
  let tally = askNext(startRead([a, d], { r: 2, strict: true }), 2);
  tally = recordAnswer(recordAnswer(tally, a, 'owner', undefined), d, 'fallback', EMPTY_RECORD);
  assert.equal(readVerdict(tally), 'lost');
});

quorum('a newcomer that stands in for an owner gets one write, and counts', () => {
  const owners = [a, b, c].map((node) => ({ node, reachable: node === a }));
  const tally = startWrite(planWrite(owners, [d], [d, e]), wish);
  assert.deepEqual(firstRecipients(tally), [{ node: a }, { node: d, hintFor: b }, { node: e }]);
  const one = recordAck(recordAck(tally, a, true), e, false);
  assert.equal(writeVerdict(one), 'pending');
  assert.equal(writeVerdict(recordAck(one, d, false)), 'won');
  assert.deepEqual(ownersWithout(one), [b, c, d]);
});

quorum('a newcomer without the write is waited for, and gets a hint in the end', () => {
  const all = [a, b, c].reduce(
    (tally, node) => recordAck(tally, node, true),
    startWrite(planWrite(up, [], [d]), wish),
  );
  assert.ok(!isSettled(all), 'it may have looked through the owners before they had it');
  assert.deepEqual(ownersWithout(all), [d]);
  const settled = recordAck(all, d, false);
  assert.ok(isSettled(settled));
  assert.deepEqual(ownersWithout(settled), []);
});

quorum('a strict put waits for W of those who own it after the next step, or for more', () => {
  const strict = { w: 2, dw: 2, strict: true } as const;
  const moving = { next: [b, c, d], register: 1 };
  const asked = startWrite(planWrite(up, [], [d]), strict, moving);
  const one = [a, b].reduce((tally, node) => recordAck(tally, node, true), asked);
  assert.equal(writeVerdict(one), 'pending', 'a leaves, and only b stays');
  assert.equal(writeVerdict(recordAck(one, d, true)), 'won');
  const toAll = { ...one, nextW: 3 };
  assert.equal(writeVerdict(recordAck(toAll, d, true)), 'pending');
  assert.equal(writeVerdict(recordRefusal(toAll, c)), 'lost');
});

quorum('only those whose disk counts are asked to sync', () => {
  const asked = startWrite(planWrite(up, [], [d]), wish);
  const acked = [d, a].reduce((tally, node) => recordAck(tally, node, false), asked);
  assert.deepEqual(toSync(acked), [a]);
});

quorum('strict, it is owners who make it durable at once, never one that stands in', () => {
  const some = [a, b, c].map((node) => ({ node, reachable: node !== b }));
  const tally = startWrite(planWrite(some, [d]), { w: 2, dw: 2, strict: true });
  assert.deepEqual(
    [a, d, c].map((node) => isScribe(tally, node)),
    [true, false, true],
  );
});

quorum.run();
