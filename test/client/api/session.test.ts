/** What a session takes for stale, context by context. */
import * as assert from 'node:assert/strict';
import { bundled, unbundled } from '../../../src/client/transport/context-bundle.ts';
import { seenPuts } from '../../../src/core/record/seen-puts.ts';
import { Session } from '../../../src/client/api/session.ts';
import { sealContext } from '../../../src/core/record/context.ts';
import { keyOfText, putId } from '../../../src/core/base/ids.ts';
import type { PutId } from '../../../src/core/base/ids.ts';
import type { ValueReply } from '../../../src/wire/client-messages.ts';
import { suite } from '../../suite.ts';
import { answer, failed, value, world } from '../world.ts';

const sessions = suite('what a session remembers');
const key = keyOfText('k');
const [one, two, three] = [1, 2, 3].map((n) => putId(`${n}`.padStart(16, '0'))) as [
  PutId,
  PutId,
  PutId,
];
const MINUTE_MS = 60_000;

/** The context of a record with these siblings that lists those as replaced. */
const context = (shown: readonly PutId[], replaced: readonly (readonly [PutId, number])[] = []) =>
  sealContext(
    { vector: [], shown, seen: seenPuts(replaced.map(([id, time]) => ({ putId: id, time }))) },
    undefined,
    { keyTag: () => new Uint8Array(8), sign: () => new Uint8Array(8) },
  );

sessions('an answer is stale that neither shows nor lists as replaced what was seen', () => {
  const session = new Session();
  assert.equal(session.isStale(key, context([]), 0, 0), false, 'nothing was seen');
  session.saw(key, context([one, two]), 2, 0);
  assert.equal(session.isStale(key, context([one, two]), 2, 1), false);
  assert.equal(session.isStale(key, context([one]), 1, 1), true);
  assert.equal(
    session.isStale(
      key,
      context(
        [three],
        [
          [one, 5],
          [two, 5],
        ],
      ),
      1,
      1,
    ),
    false,
  );
  assert.equal(session.isStale(key, context([three], [[one, 5]]), 1, 1), true);
  assert.equal(session.isStale(keyOfText('other'), context([]), 0, 1), false);
});

sessions('contexts of several replicas count together', () => {
  const session = new Session();
  // One replica still showed what the other knew as replaced.
  session.saw(key, bundled([context([one]), context([two], [[one, 5]])]), 1, 0);
  assert.equal(session.isStale(key, context([two]), 1, 1), false);
  assert.equal(session.isStale(key, bundled([context([one]), context([two])]), 2, 1), false);
  assert.equal(session.isStale(key, bundled([context([one]), context([])]), 1, 1), true);
});

sessions('contexts of several replicas come apart again, however long they are', () => {
  const contexts = [0, 1, 255, 256, 8192].map((length) => new Uint8Array(length).fill(length));
  assert.deepEqual(unbundled(bundled(contexts)), contexts);
});

sessions('a delete beside a value that was not read does not make up for its loss', () => {
  const session = new Session();
  session.saw(key, context([one, two]), 2, 0);
  session.wrote({ key, value: 'tombstone', writtenAt: 7 }, context([three], [[one, 7]]), 0);
  assert.equal(session.isStale(key, context([three], [[one, 7]]), 0, 1), true);
});

/** A client with a session that has read `new`; an answer that is behind says `old`. */
const afterARead = async () => {
  const w = world(undefined, { session: true });
  const fresh = { ...(value('new') as ValueReply), context: context([two], [[one, 5]]) };
  const old = { ...(value('old') as ValueReply), context: context([one]) };
  const reading = w.client.get('k');
  await w.clock.advance(0);
  answer(w.dialled[0], fresh);
  await reading;
  w.dialled[0]!.heard.splice(0);
  const asked = () => w.dialled[0]!.heard.map(({ request }) => request.type);
  return { ...w, fresh, old, asked };
};

sessions('an answer among many that is behind is not shown, but read again', async () => {
  const { client, clock, dialled, fresh, old, asked } = await afterARead();
  const results = client.getMany(['k']);
  await clock.advance(0);
  const { id } = dialled[0]!.heard[0]!;
  dialled[0]!.say(id, { type: 'part', index: 0, answer: old });
  dialled[0]!.say(id, { type: 'done' });
  await clock.advance(0);
  assert.deepEqual(asked(), ['get-many', 'get']);
  answer(dialled[0], fresh);
  for await (const { values } of results) assert.equal(values?.text(), 'new');
});

sessions('after an answer that is behind owners are repaired once, then asked again', async () => {
  const { client, clock, dialled, fresh, old, asked } = await afterARead();
  const reading = client.get('k');
  await clock.advance(0);
  answer(dialled[0], old);
  await clock.advance(0);
  answer(dialled[0], failed('QUORUM_NOT_MET', { outcome: 'refused' }));
  await clock.advance(100);
  assert.deepEqual(asked(), ['get', 'repair', 'get']);
  answer(dialled[0], fresh);
  assert.equal((await reading).text(), 'new');
});

sessions('a blind write stands beside what was seen, one with a context in its place', () => {
  const session = new Session();
  const value = new Uint8Array();
  session.saw(key, context([one]), 1, 0);
  session.wrote({ key, value, writtenAt: 7 }, context([two]), 0);
  assert.equal(session.isStale(key, context([two]), 1, 1), true, 'the first is missing');
  assert.equal(session.isStale(key, context([one, two]), 2, 1), false);
  session.wrote(
    { key, value, writtenAt: 8 },
    context(
      [three],
      [
        [one, 7],
        [two, 7],
      ],
    ),
    0,
  );
  assert.equal(session.isStale(key, context([three]), 1, 1), false);
});

sessions(
  'nothing after nothing is no step back; what is replaced beyond memory is no claim',
  () => {
    const session = new Session();
    session.wrote({ key, value: 'tombstone', writtenAt: 7 }, context([one]), 0);
    assert.equal(session.isStale(key, context([]), 0, 1), false, 'reaped, or never there');
    assert.equal(session.isStale(key, context([two]), 1, 1), true, 'the deleted value shows');
    const many = Array.from({ length: 32 }, (_, i) => putId(`${100 + i}`.padStart(16, '0')));
    const later = many.map((id) => [id, 8] as const);
    assert.equal(session.isStale(key, context([two], later), 1, 1), false);
    const earlier = many.map((id) => [id, 6] as const);
    assert.equal(session.isStale(key, context([two], earlier), 1, 1), true);
  },
);

sessions('is forgotten in time, and when there are too many keys', () => {
  const session = new Session();
  session.saw(key, context([one]), 1, 0);
  assert.equal(session.isStale(key, context([]), 0, 4 * MINUTE_MS), true);
  assert.equal(session.isStale(key, context([]), 0, 5 * MINUTE_MS), false);
  for (let i = 0; i <= 10_000; i++) session.saw(keyOfText(`k${i}`), context([one]), 1, 0);
  assert.equal(session.isStale(keyOfText('k0'), context([]), 0, 1), false);
  assert.equal(session.isStale(keyOfText('k10000'), context([]), 0, 1), true);
});

sessions.run();
