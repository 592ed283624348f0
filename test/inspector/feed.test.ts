/** What the node that serves a page takes from its viewers, and what it keeps for them. */
import * as assert from 'node:assert/strict';
import { nodeId } from '../../src/core/base/ids.ts';
import type { NodeId } from '../../src/core/base/ids.ts';
import type { Desk } from '../../src/inspector/desk.ts';
import { FEED_CLOSE, Feed } from '../../src/inspector/feed.ts';
import type { Ask, PageMessage, Tell } from '../../src/inspector/data/records.ts';
import type { Node } from '../../src/node/node.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { suite } from '../suite.ts';

const feeds = suite('the feed of a page');

/** What a node that shows values answers about a key, and to a get. */
const TOLD = { siblings: [{ dot: 'a:1', text: 'secret' }], values: ['secret'], state: 'found' };

/** One viewer of a node whose desk answers everything, beside n2, which allows everything. */
const setup = (page = { mayFault: false, valuesShown: false }) => {
  const self = nodeId('n1');
  const world = new WorldClock();
  const status = () => ({ nodes: [{ id: self }] });
  const asked: string[] = [];
  let tellPage = (_: Tell): void => undefined;
  const sendTo = (from: NodeId, { viewer, ask }: { viewer: string; ask: Ask }): void => {
    if (!('id' in ask)) return;
    asked.push(ask.type);
    feed.receive(from, {
      ...{ type: 'inspect.tell', viewer },
      tell: { type: 'answer', id: ask.id, answer: TOLD },
    });
  };
  const node = { status, sendTo } as unknown as Node;
  const desk = {
    ask: (_: string, ask: Ask, tell: (tell: Tell) => void) => {
      if ('id' in ask) tell({ type: 'answer', id: ask.id, answer: 'done' });
      else tellPage = tell;
    },
  } as unknown as Desk;
  const clock = new LifeClock(world);
  const feed = new Feed({ self, clock, node, desk, ...page });
  const seen = { sent: 0, last: '', buffered: 0, closed: undefined as number | undefined };
  const { received } = feed.accept({
    send: (text) => {
      seen.sent += 1;
      seen.last = text;
    },
    bufferedBytes: () => seen.buffered,
    close: (code) => (seen.closed ??= code),
  });
  const say = (message: PageMessage, times = 1): void => {
    for (let i = 0; i < times; i++) received(JSON.stringify(message));
  };
  return { world, seen, say, asked, tell: (told: Tell) => tellPage(told) };
};

const QUESTION: PageMessage = { type: 'ask', node: 'n1', ask: { type: 'ring', id: 1 } };

feeds('a page that draws the records of many nodes asks nothing by that', () => {
  const { seen, say } = setup();
  say({ type: 'taken', records: 1 }, 1000);
  say(QUESTION, 200);
  assert.equal(seen.closed, undefined);
  say(QUESTION);
  assert.equal(seen.closed, FEED_CLOSE.flood);
});

feeds('another wish gives no further questions, the next second does', () => {
  const { world, seen, say } = setup();
  say(QUESTION, 199);
  world.advance(1000);
  say(QUESTION, 199);
  say({ type: 'watch', sampleEvery: 1 });
  assert.equal(seen.closed, undefined);
  say(QUESTION);
  assert.equal(seen.closed, FEED_CLOSE.flood);
});

feeds('what is no question, or could not be handed on, ends the page and nothing else', () => {
  const deep = JSON.parse('['.repeat(1000) + ']'.repeat(1000));
  for (const ask of [null, 7, {}, [deep], { type: 'key', id: 1, key: deep }]) {
    const { seen, say } = setup();
    say({ type: 'ask', node: 'n2', ask } as unknown as PageMessage);
    assert.equal(seen.closed, FEED_CLOSE.malformed);
  }
});

feeds('a count that is no number ends the page: every node would be told in each lease', () => {
  // A deep enough one could not be encoded for them, and that would end the node.
  for (const wrong of [{ a: { a: 1 } }, '7', null, -1]) {
    for (const message of [
      { type: 'watch', sampleEvery: wrong },
      { type: 'taken', records: wrong },
    ]) {
      const { seen, say } = setup();
      say(message as unknown as PageMessage);
      assert.equal(seen.closed, FEED_CLOSE.malformed);
    }
  }
});

feeds('a page may do and see by way of another node what it may here, and no more', () => {
  const asks: readonly Ask[] = [
    { type: 'fault', id: 1, fault: { type: 'slow-disk', delayMs: 1000 } },
    { type: 'operate', id: 2, operation: { type: 'put', key: 'k', value: 'v' } },
    { type: 'key', id: 3, key: 'k' },
  ];
  const heard = (page: Parameters<typeof setup>[0]) => {
    const { seen, say, asked } = setup(page);
    const tells = asks.map((ask) => {
      say({ type: 'ask', node: 'n2', ask });
      return (JSON.parse(seen.last) as { readonly tell: Tell }).tell;
    });
    return { asked, tells };
  };
  const modest = heard({ mayFault: false, valuesShown: false });
  assert.deepEqual(modest.asked, ['key']);
  assert.deepEqual(
    modest.tells.map(({ type }) => type),
    ['refused', 'refused', 'answer'],
  );
  const answer = { siblings: [{ dot: 'a:1' }], state: 'found' };
  assert.deepEqual(modest.tells[2], { type: 'answer', id: 3, answer });
  const free = heard({ mayFault: true, valuesShown: true });
  assert.deepEqual(free.asked, ['fault', 'operate', 'key']);
  assert.deepEqual(free.tells[2], { type: 'answer', id: 3, answer: TOLD });
});

feeds('who asks on and reads nothing is shut out, instead of filling the memory', () => {
  const { seen, say } = setup();
  say(QUESTION);
  const { sent } = seen;
  seen.buffered = 5 * 1024 * 1024;
  say(QUESTION);
  assert.deepEqual([seen.sent, seen.closed], [sent, FEED_CLOSE.full]);
});

feeds(
  'a page that draws too slowly loses records, hears how many, and hears of every story',
  () => {
    const { seen, say, tell } = setup();
    const heard = (records: number, story?: string, dropped = 0): readonly unknown[] => {
      const stories = story === undefined ? [] : [{ cause: story }];
      tell({
        type: 'records',
        records: Array(records).fill({}),
        stories,
        dropped,
      } as unknown as Tell);
      const told = (JSON.parse(seen.last) as { readonly tell: Extract<Tell, { type: 'records' }> })
        .tell;
      return [told.records.length, told.stories.map(({ cause }) => cause).join(), told.dropped];
    };
    assert.deepEqual(heard(6000, 'first'), [6000, 'first', 0]);
    assert.deepEqual(heard(5, 'second', 2), [0, 'second', 7]);
    say({ type: 'taken', records: 10 });
    assert.deepEqual(heard(10, 'third'), [10, 'third', 0]);
    // What a full socket keeps back is counted with the next.
    seen.buffered = 5 * 1024 * 1024;
    heard(3, undefined, 1);
    seen.buffered = 0;
    assert.deepEqual(heard(0), [0, '', 4]);
  },
);

feeds.run();
