/** Overlapping sets of one key, at a node that applies and answers each request when told (RULES T7). */
import * as assert from 'node:assert/strict';
import { Client } from '../../../src/client/api/client.ts';
import type { SetOptions } from '../../../src/client/calls/options.ts';
import type { Transport } from '../../../src/client/transport/transport.ts';
import type { CoterieError } from '../../../src/core/base/errors.ts';
import { pick, randomStream } from '../../../src/sim/runtime/random.ts';
import type { FinalReply, OperateRequest } from '../../../src/wire/client-messages.ts';
import { suite } from '../../suite.ts';
import { FakeClock, failed, fakeRandom, promises } from '../world.ts';

const sets = suite('overlapping sets');

const OK = { type: 'operated', results: [null] } as unknown as FinalReply;
const OVERTAKEN = failed('CONDITION_NOT_MET') as FinalReply;
const REFUSED = failed('FORBIDDEN') as FinalReply;

/** An unanswered request. A resend has no stamp. */
type Sent = {
  readonly value: number;
  readonly isResend: boolean;
  readonly answer: (reply: FinalReply) => Promise<void>;
};

/** A client whose sets write 0, 1, 2 and so on. `outcomes` has an entry for each set. */
const scripted = () => {
  const inFlight = new Set<Sent>();
  const transport: Transport = {
    request: (build, ended) => {
      const { commands, stamped } = build() as OperateRequest;
      const sent: Sent = {
        value: Number(new TextDecoder().decode(commands[0]!.args[0])),
        isResend: stamped !== true,
        answer: (reply) => {
          inFlight.delete(sent);
          ended({ type: 'replied', reply });
          return promises();
        },
      };
      inFlight.add(sent);
      return { cancel: () => undefined };
    },
    problem: () => undefined,
    close: () => undefined,
  };
  const db = new Client(transport, { clock: new FakeClock(), random: fakeRandom() });
  const outcomes: string[] = [];
  const set = (options: SetOptions = {}): Promise<void> => {
    const value = outcomes.push('pending') - 1;
    db.set('k', String(value), options).then(
      () => (outcomes[value] = 'ok'),
      ({ code }: CoterieError) => (outcomes[value] = code),
    );
    return promises();
  };
  const answer = (value: number, reply: FinalReply): Promise<void> =>
    [...inFlight].find((sent) => sent.value === value)!.answer(reply);
  const shown = (): string[] =>
    [...inFlight].map(({ value, isResend }) => (isResend ? `${value} again` : `${value}`));
  return { inFlight, outcomes, set, answer, shown };
};

sets('an overtaken set returns once any later one was applied', async () => {
  for (const order of [
    [0, 2],
    [2, 0],
  ]) {
    const { outcomes, set, answer, shown } = scripted();
    await Promise.all([set(), set(), set()]);
    for (const value of order) await answer(value, value === 0 ? OVERTAKEN : OK);
    assert.deepEqual(outcomes, ['ok', 'pending', 'ok']);
    await Promise.all([set(), set()]);
    assert.deepEqual(shown(), ['1', '3', '4']);
  }
});

sets('a new set does not wait for a slow one if another client has overtaken the key', async () => {
  const { outcomes, set, answer, shown } = scripted();
  await Promise.all([set(), set()]);
  await answer(0, OVERTAKEN);
  await Promise.all([set(), set(), set()]);
  await answer(2, OK);
  assert.deepEqual(outcomes.slice(0, 3), ['ok', 'pending', 'ok']);
  assert.deepEqual(shown(), ['1', '3', '4']);
});

sets('a new set waits for every resend, also for one that follows a failed resend', async () => {
  const { outcomes, set, answer, shown } = scripted();
  await Promise.all([set(), set()]);
  await answer(1, OVERTAKEN);
  await answer(0, OVERTAKEN);
  await answer(1, REFUSED);
  await set();
  assert.deepEqual(shown(), ['0 again']);
  await answer(0, OK);
  await answer(2, OK);
  assert.deepEqual(outcomes, ['ok', 'FORBIDDEN', 'ok']);
});

sets(
  'an overtaken set is not sent again over a set that began after its successor failed',
  async () => {
    const { outcomes, set, answer, shown } = scripted();
    await Promise.all([set(), set()]);
    await answer(1, REFUSED);
    await set();
    await answer(2, OK);
    await answer(0, OVERTAKEN);
    assert.deepEqual([shown(), outcomes], [[], ['ok', 'FORBIDDEN', 'ok']]);
  },
);

sets('only a later set with the same quorums stands in for an overtaken one', async () => {
  const { outcomes, set, answer } = scripted();
  await Promise.all([set({ w: 3 }), set({ w: 2 }), set({ w: 1 }), set({ w: 3 })]);
  for (const value of [3, 2]) await answer(value, OK);
  for (const value of [0, 1]) await answer(value, OVERTAKEN);
  assert.deepEqual(outcomes, ['ok', 'CONDITION_NOT_MET', 'ok', 'ok']);
});

sets('an overtaken set is sent again even in a steady stream of sets that fail', async () => {
  const { inFlight, set, answer, shown } = scripted();
  await Promise.all([set(), set()]);
  await answer(0, OVERTAKEN);
  for (let round = 0; round < 5 && !shown().includes('0 again'); round++) {
    await set();
    await [...inFlight][0]!.answer(REFUSED);
  }
  assert.deepEqual(shown(), ['0 again']);
});

/** Begins sets, and applies, refuses and answers their requests, in a random order. */
const runSeed = async (seed: number): Promise<void> => {
  const random = randomStream(seed, 'sets');
  const { inFlight, outcomes, set } = scripted();
  const quorums: number[] = [];
  const written: number[] = [];
  const replies = new Map<Sent, FinalReply>();
  /** A stamped set writes only above this. Sets are stamped in order, so a value serves as a stamp. */
  let latestStamp = -1;
  const serve = ({ value, isResend }: Sent): FinalReply => {
    if (random.integer(4) === 0) return REFUSED;
    if (!isResend && value <= latestStamp) return OVERTAKEN;
    assert.ok(value > (written.at(-1) ?? -1), `seed ${seed}: ${value} undid ${written.at(-1)}`);
    written.push(value);
    latestStamp = Math.max(latestStamp, value);
    return OK;
  };
  while (quorums.length < 12 || inFlight.size > 0) {
    const step = random.integer(10);
    if (quorums.length < 12 && (step < 3 || inFlight.size === 0)) {
      quorums.push(seed % 2 === 0 ? 2 : 2 + random.integer(2));
      await set({ w: quorums.at(-1)! });
    } else if (step === 3) {
      // Another client writes, and its clock may be ahead.
      latestStamp = Math.max(latestStamp, quorums.length - 1 + random.integer(3));
    } else {
      const sent = pick(random, [...inFlight]);
      const reply = replies.get(sent);
      if (reply === undefined) replies.set(sent, serve(sent));
      else await sent.answer(reply);
    }
    for (const [value, outcome] of outcomes.entries()) {
      const later = written.filter((each) => each >= value);
      const isCovered = later.some((each) => quorums[each] === quorums[value]);
      const isReplaced = later.some((each) => quorums[each] !== quorums[value]);
      if (outcome === 'ok') assert.ok(isCovered, `seed ${seed}: ${value} was lost`);
      if (outcome === 'CONDITION_NOT_MET')
        assert.ok(isReplaced && later[0] !== value, `seed ${seed}: ${value} was refused`);
    }
  }
  assert.ok(!outcomes.includes('pending'), `seed ${seed}: a set never ended`);
};

sets('in any order of events, no set is lost, undoes a later one or hangs', async () => {
  for (let seed = 1; seed <= Number(process.env['TEST_SEEDS'] ?? 500); seed++) await runSeed(seed);
});

sets.run();
