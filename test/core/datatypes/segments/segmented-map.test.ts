import * as assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { bytesOfString } from '../../../../src/core/base/ids.ts';
import { withoutContent } from '../../../../src/core/datatypes/draft.ts';
import { hashOfName } from '../../../../src/core/datatypes/entry-bytes.ts';
import { applyOperations } from '../../../../src/core/datatypes/operation.ts';
import { CommandError } from '../../../../src/core/datatypes/results.ts';
import { decodeState, encodeState } from '../../../../src/core/datatypes/state-bytes.ts';
import { EMPTY_STATE, mergeStates } from '../../../../src/core/datatypes/state.ts';
import { segmentIdOf } from '../../../../src/core/record/segment-list.ts';
import { suite } from '../../../suite.ts';
import { plain } from '../commands/one-key.ts';

const segments = suite('sets and maps in segments');

const idOf = (number) => number.toString(16).padStart(16, '0');
const namesUpTo = (count, prefix = 'm') => Array.from({ length: count }, (_, at) => prefix + at);

/** Its scripts run one command, list the key, and are then stopped, which takes the change back. */
const scripts = {
  run: ({ keys, argv: [name, ...args] }, call) => {
    const caller = { isReadOnly: false, charge: () => undefined };
    call([name, ...keys, ...args], caller);
    for (const list of ['hkeys', 'smembers']) call([bytesOfString(list), ...keys], caller);
    throw new CommandError('ERR stopped');
  },
};

/** Applies writes, and passes each state through its binary form. Infinity makes no segments. */
const storeOf = (inlineBytesMax, replyBytesMax = Infinity) => {
  const stored = new Map();
  const counts = { writes: 0, loads: 0, bytes: 0 };
  const large = { bytesMax: 8 << 20, inlineBytesMax, replyBytesMax };
  const limits = { valueBytesMax: 1000, membersMax: 1e6, resultBytesMax: 4 << 20, large };
  const source = (id) => {
    counts.loads += 1;
    return stored.get(id);
  };
  const sink = (bytes) => {
    const id = segmentIdOf(nodeDigest.md5, bytes);
    counts.bytes += bytes.length;
    stored.set(id, bytes);
    return id;
  };
  const run = (before, writer, lines, nowMs = 1000) => {
    const commands = lines.map(([name, ...args]) => ({
      name,
      args: args.map((arg) => bytesOfString(String(arg))),
    }));
    const write = { nowMs, id: idOf(++counts.writes), writer: idOf(writer), mark: '', limits };
    const operations = [{ commands, stopsAtError: false }];
    const { state, results } = applyOperations(before, operations, write, { key: 'k', scripts });
    if (state === before) return { state, results: results[0] };
    const bytes = encodeState(state, sink);
    counts.bytes += bytes.length;
    return { state: decodeState(bytes, source), results: results[0] };
  };
  return {
    counts,
    run,
    after: (state, writer, ...lines) => run(state, writer, lines).state,
    read: (state, ...line) => plain(run(state, 0, [line]).results[0]),
  };
};

const unordered = (result) => {
  const shown = plain(result);
  if (result?.type === 'set') return shown.toSorted();
  if (result?.type !== 'map') return shown;
  return shown.flatMap((name, at) => (at % 2 === 0 ? `${name}=${shown[at + 1]}` : [])).toSorted();
};

const name = fc.constantFrom('', ...namesUpTo(23));
const names = fc.array(name, { minLength: 1, maxLength: 14, size: 'max' });
const value = fc.constantFrom('', '7', 'text', 'long'.repeat(60));
const ofSet = fc.oneof(
  names.map((all) => ['sadd', ...all]),
  names.map((all) => ['srem', ...all]),
  fc.tuple(fc.constantFrom('sadd', 'srem', 'sismember'), name),
);
const ofMap = fc.oneof(
  fc.tuple(names, value).map(([all, it]) => ['hset', ...all.flatMap((each) => [each, it])]),
  names.map((all) => ['hdel', ...all]),
  fc.tuple(fc.constant('hincrby'), name, fc.integer({ min: -9, max: 9 })),
  fc.tuple(fc.constantFrom('hdel', 'hget'), name),
);
const ofKey = fc.constantFrom(['del'], ['set', 1], ['pexpire', 9], ['persist'], ['sadd', 'x']);
const READS = [['type'], ['pttl'], ['get'], ['scard'], ['hlen'], ['smembers'], ['hgetall']];

const historyOf = (usual) => {
  const stopped = fc.oneof(usual, ofKey).map((line) => ['eval', '', ...line]);
  const command = fc.oneof({ arbitrary: usual, weight: 20 }, ofKey, stopped);
  const step = fc.record({
    replica: fc.nat(2),
    /** How many steps old the states are that the replica merges first. */
    ages: fc.array(fc.nat(6), { maxLength: 2 }),
    event: fc.constantFrom('restart', 'ended', ...Array(20).fill('none')),
    lines: fc.array(command, { maxLength: 3 }),
  });
  return fc.array(step, { maxLength: 40, size: 'max' });
};

/** Returns all that the replicas answered, and the most segments that a state had. */
const play = (steps, inlineBytesMax) => {
  const { run } = storeOf(inlineBytesMax);
  const replicas = [1, 2, 3].map((writer) => ({ writer, state: EMPTY_STATE }));
  const states = [];
  const answers = steps.map(({ replica, ages, event, lines }, at) => {
    const own = replicas[replica];
    if (event === 'restart') own.writer += 3;
    for (const age of ages) {
      const other = states.at(-1 - age) ?? EMPTY_STATE;
      own.state = age % 2 ? mergeStates(own.state, other) : mergeStates(other, own.state);
    }
    if (event === 'ended') own.state = withoutContent(own.state);
    const { state, results } = run(own.state, own.writer, lines, 1000 + at);
    states.push((own.state = state));
    const all = replicas.map((each) => each.state).reduce(mergeStates);
    const reads = [state, all].flatMap((each) => run(each, 0, READS, 1000 + at).results);
    return [...results, ...reads].map(unordered);
  });
  const counts = states.map(
    ({ members, fields }) => (members.ranges ?? fields.ranges)?.length ?? 0,
  );
  return { answers, segmentsMax: Math.max(0, ...counts) };
};

for (const [type, commands] of Object.entries({ sets: ofSet, maps: ofMap })) {
  segments(`${type} answer as they do without segments, through any writes and merges`, () => {
    let segmentsMax = 0;
    const isSame = (steps, inlineBytesMax) => {
      const found = play(steps, inlineBytesMax);
      segmentsMax = Math.max(segmentsMax, found.segmentsMax);
      assert.deepEqual(found.answers, play(steps, Infinity).answers);
    };
    const property = fc.property(historyOf(commands), fc.constantFrom(1, 60, 130, 300), isSame);
    fc.assert(property, { numRuns: Number(process.env.TEST_SEEDS ?? 100) });
    assert.ok(segmentsMax > 10);
  });
}

segments('equal segments do not hide what each side added and removed again', () => {
  const { after, read } = storeOf(200);
  const base = after(EMPTY_STATE, 1, ['sadd', ...namesUpTo(40)]);
  const added = after(base, 2, ['sadd', 'x']);
  const left = after(after(base, 1, ['sadd', 'x']), 1, ['srem', 'x']);
  const both = mergeStates(left, after(added, 2, ['srem', 'x']));
  const stale = after(mergeStates(left, added), 3, ['expire', 100]);
  assert.equal(read(mergeStates(stale, both), 'sismember', 'x'), 0n);
});

segments('one member takes one segment, and a size none, also beside a concurrent write', () => {
  const { after, read, counts } = storeOf(16_384);
  const base = after(EMPTY_STATE, 1, ['sadd', ...namesUpTo(20_000)]);
  const wholeBytes = counts.bytes;
  const both = mergeStates(after(base, 1, ['sadd', 'a']), after(base, 2, ['srem', 'm7']));
  Object.assign(counts, { loads: 0, bytes: 0 });
  assert.deepEqual([read(both, 'scard'), counts.loads], [20_000n, 0]);
  assert.deepEqual([read(both, 'sismember', 'a'), counts.loads], [1n, 1]);
  after(both, 1, ['srem', 'a']);
  assert.equal(counts.loads, 1);
  assert.ok(counts.bytes < wholeBytes / 20);
});

segments('a scan pages beyond 10,000 members, and removals make it skip nothing', () => {
  const { after, read } = storeOf(16_384);
  let state = after(EMPTY_STATE, 1, ['sadd', ...namesUpTo(10_000)]);
  assert.equal(read(state, 'sscan', 0, 'count', 5)[1].length, 10_000);
  state = after(state, 1, ['sadd', ...namesUpTo(2000, 'n'), 'costarring', 'liquid']);
  assert.equal(read(state, 'sscan', 0)[1].length, 10);
  // These two names have the same hash.
  const [, twins] = read(state, 'sscan', hashOfName('liquid'), 'count', 1);
  assert.deepEqual(twins, ['costarring', 'liquid']);
  const found = [];
  let cursor = '0';
  do {
    const [next, page] = read(state, 'sscan', cursor, 'count', 500, 'match', 'n*');
    found.push(...page);
    state = after(state, 1, ['srem', 'none', ...page]);
    cursor = next;
  } while (cursor !== '0');
  assert.deepEqual(found.toSorted(), namesUpTo(2000, 'n').toSorted());
});

segments('a map that fits no reply is listed in pages', () => {
  const { after, read } = storeOf(100, 200);
  const state = after(EMPTY_STATE, 1, ['hset', ...namesUpTo(100)]);
  assert.match(read(state, 'hgetall'), /^-TOOLARGE .* use HSCAN/);
  assert.equal(read(state, 'hscan', 0)[1].length, 20);
});

segments('a large map forgets deleted counters beyond the first thousand', () => {
  const { after } = storeOf(4096);
  const all = namesUpTo(3000);
  let state = after(EMPTY_STATE, 1, ...all.map((each) => ['hincrby', each, 1]));
  assert.equal(after(state, 2, ['del']).fields.size, 1000);
  for (let at = 0; at < 2500; at += 50)
    state = after(state, 2, ['hdel', ...all.slice(at, at + 50)]);
  const removed = state.fields.total('removed');
  assert.ok(removed >= 1000 && removed < 1200, `${removed}`);
});

segments.run();
