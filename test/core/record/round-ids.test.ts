import * as assert from 'node:assert/strict';
import { actorId } from '../../../src/core/base/ids.ts';
import { EMPTY_RECORD, contextOf, knowsPut, write } from '../../../src/core/record/record.ts';
import { roundIdOf } from '../../../src/core/record/round-ids.ts';
import { suite } from '../../suite.ts';

const ids = suite('the ids of rounds');

const [actor, other] = [0, 1].map((birth) => actorId('f123456789abcdef', birth));

const written = (record, putId) => {
  const mint = { actor, putId, writtenAt: 1, nowMs: 1, mode: 'causal', isTyped: true };
  return write(record, contextOf(record), { ...mint, value: Uint8Array.of(1) }).record;
};

ids('a record knows its rounds by their dots, and lists only the puts of clients', () => {
  const ofClient = '0123456789abcdef';
  const rounds = [2, 3, 4].map((n) => roundIdOf({ actor, n }));
  const record = [ofClient, ...rounds].reduce(written, EMPTY_RECORD);
  assert.equal(record.seen.count, 1);
  assert.ok([ofClient, ...rounds].every((id) => knowsPut(record, id)));
  assert.ok(!knowsPut(record, roundIdOf({ actor, n: 5 })));
  assert.ok(!knowsPut(record, roundIdOf({ actor: other, n: 2 })));
});

ids.run();
