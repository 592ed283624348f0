/** One session per client connection: greeting, caps, cancelling, slow readers, going away. */
import * as assert from 'node:assert/strict';
import { CoterieError } from '../../../../src/core/base/errors.ts';
import { keyOfText, nodeId, putId } from '../../../../src/core/base/ids.ts';
import { Listing } from '../../../../src/core/datatypes/listing.ts';
import { ClientPort } from '../../../../src/node/clients/client-api/client-port.ts';
import type { ClientPortParts } from '../../../../src/node/clients/client-api/client-session.ts';
import { MemoryBudget } from '../../../../src/node/requests/memory/memory-budget.ts';
import { Stages } from '../../../../src/node/runtime/turns/stages.ts';
import { Turns } from '../../../../src/node/runtime/turns/turns.ts';
import type { Clock } from '../../../../src/ports/clock.ts';
import type { ConnectionEvents } from '../../../../src/ports/links.ts';
import { encodeCbor } from '../../../../src/wire/cbor.ts';
import type {
  ClientRequest,
  HandledReply,
  HandledRequest,
  PutRequest,
  ServerReply,
  ValueReply,
} from '../../../../src/wire/client-messages.ts';
import { decodeServerReply } from '../../../../src/wire/reply-codec.ts';
import { encodeClientRequest } from '../../../../src/wire/request-encoder.ts';
import { suite } from '../../../suite.ts';
import { activityOn } from '../../../client-activity.ts';

const port = suite('the client port');

const CONFIG = {
  valueBytesMax: 1000,
  requestTimeoutMs: 5000,
  inFlightMax: 3,
  requestsPerSecondMax: 1000,
  clientBufferBytesMax: 1000,
  allClientsBytesMax: 0,
  helloTimeoutMs: 5000,
  turnStepsMax: 100_000,
  links: { clientFrameBytesMax: 200_000 },
};
const ROOMY = { ...CONFIG, valueBytesMax: 200_000, clientBufferBytesMax: 300_000, inFlightMax: 99 };

/** Time passes only by `advance`. */
class FakeClock implements Clock {
  #nowMs = 0;
  readonly #timers = new Map<object, { dueMs: number; task: () => void }>();

  wallMs = (): number => this.#nowMs;
  monotonicMs = (): number => this.#nowMs;
  setTimeout(task: () => void, delayMs: number): object {
    const timer = {};
    this.#timers.set(timer, { dueMs: this.#nowMs + delayMs, task });
    return timer;
  }
  clearTimeout(timer: object): void {
    this.#timers.delete(timer);
  }
  endOfTurn(task: () => void): void {
    this.setTimeout(task, 0);
  }
  get pending(): number {
    return this.#timers.size;
  }
  advance(ms: number): void {
    this.#nowMs += ms;
    for (const [timer, { dueMs, task }] of [...this.#timers]) {
      if (dueMs <= this.#nowMs && this.#timers.delete(timer)) task();
    }
  }
}

type Handled = {
  readonly request: HandledRequest;
  readonly reply: (reply: HandledReply) => void;
};

/** A port with its handler and clock; `connect` makes one connection to it. */
const world = (parts: Partial<ClientPortParts> = {}, { isTimed = false } = {}) => {
  const clock = new FakeClock();
  const handled: Handled[] = [];
  const turns = new Turns(clock, parts.config ?? CONFIG);
  const budget = new MemoryBudget(clock, parts.config ?? CONFIG);
  const ends = [];
  const stages = new Stages({ endOfTurn: (task) => ends.push(task) }, { log: assert.fail });
  const runStages = () => ends.splice(0).forEach((end) => end());
  const activity = activityOn(clock);
  const handle = (request, reply, deadline) => void handled.push({ request, reply, deadline });
  const clientPort = new ClientPort({
    activity,
    stages,
    clock,
    turns,
    budget,
    config: CONFIG,
    needs: () => [],
    stalls: { nowMs: clock.monotonicMs, stalls: () => 0, isCatchingUp: () => false },
    handler: {
      welcome: () => ({
        node: nodeId('n1'),
        cluster: 'c1',
        limits: { inFlightMax: 3 },
        ringVersion: 4,
        addresses: ['ws://10.0.0.1:7400'],
        nowMs: 1_760_000_000_000,
      }),
      handle: isTimed ? activity.timer.around(handle) : handle,
    },
    ...parts,
  });
  const connect = () => {
    const inbox: (readonly [number, ServerReply])[] = [];
    const state = { end: 'open', bufferedBytes: 0, partBytes: 0, isGreeted: false, isRead: true };
    const events: ConnectionEvents = clientPort.accept({
      remote: 'fake',
      send: (frame) => {
        const decoded = decodeServerReply(Uint8Array.from(frame));
        assert.ok(decoded.type === 'reply', JSON.stringify(decoded));
        inbox.push([decoded.id, decoded.reply]);
      },
      greeted: () => void (state.isGreeted = true),
      bufferedBytes: () => state.bufferedBytes,
      partBytes: () => state.partBytes,
      setReading: (isRead) => (state.isRead = isRead),
      close: (code) => (state.end = `closed ${code}`),
      terminate: () => (state.end = 'terminated'),
    });
    /** `arrive` is only the socket's callback, while `received` also runs the stages. */
    const arrive = events.received.bind(events);
    events.received = (frame) => {
      arrive(frame);
      runStages();
    };
    const say = (id: number, request: ClientRequest): void =>
      events.received(encodeClientRequest(id, request));
    return { inbox, state, events, say, arrive };
  };
  const greeted = () => {
    const connection = connect();
    connection.say(1, HELLO);
    connection.inbox.length = 0;
    return connection;
  };
  return { clock, turns, budget, handled, clientPort, connect, greeted, activity };
};

const HELLO: ClientRequest = { type: 'hello', versionMin: 1, versionMax: 1, client: 'test' };
const GET: ClientRequest = { type: 'get', key: keyOfText('k'), strict: false, timeoutMs: 100 };
const NONSENSE = new Uint8Array([0xff]);
const VALUE: HandledReply = {
  type: 'value',
  state: 'never-seen',
  values: [],
  context: new Uint8Array([1]),
};

/** What was answered: ids with the type, and with the code of failures. */
const short = (inbox: readonly (readonly [number, ServerReply])[]): string[] =>
  inbox.map(([id, reply]) => `${id} ${reply.type === 'failed' ? reply.code : reply.type}`);

port('welcomes whoever says HELLO in time', () => {
  const { connect, clock, clientPort } = world();
  const { say, inbox, state } = connect();
  say(7, HELLO);
  assert.deepEqual(inbox, [
    [
      7,
      {
        type: 'welcome',
        version: 1,
        node: 'n1',
        cluster: 'c1',
        limits: { inFlightMax: 3 },
        ringVersion: 4,
        addresses: ['ws://10.0.0.1:7400'],
        nowMs: 1_760_000_000_000,
        clockMs: 0,
      },
    ],
  ]);
  clock.advance(10_000);
  assert.equal(state.end, 'open');
  assert.equal(clientPort.sessions, 1);
});

port(
  'closes with 4408 whoever stays silent for 5 s, or says anything but HELLO [bad input 4c]',
  () => {
    const { connect, clock } = world();
    const [silent, chatty] = [connect(), connect()];
    clock.advance(4000);
    chatty.say(1, GET);
    chatty.events.received(NONSENSE);
    assert.deepEqual(short(chatty.inbox), ['1 BAD_ARGUMENT', '0 BAD_FRAME']);
    clock.advance(999);
    assert.equal(silent.state.end, 'open');
    clock.advance(1);
    assert.equal(silent.state.end, 'closed 4408');
    assert.equal(chatty.state.end, 'closed 4408');
  },
);

port(
  'answers UNSUPPORTED_VERSION with the versions it speaks, and hears a second HELLO [bad input 9b]',
  () => {
    const { connect } = world();
    const { say, inbox } = connect();
    say(1, { type: 'hello', versionMin: 2, versionMax: 9, client: 'future' });
    say(2, { type: 'hello', versionMin: 1, versionMax: 9, client: 'future' });
    say(3, HELLO);
    assert.deepEqual(short(inbox), ['1 UNSUPPORTED_VERSION', '2 welcome', '3 BAD_ARGUMENT']);
    const [, refusal] = inbox[0]!;
    assert.ok(refusal.type === 'failed');
    assert.equal(refusal.details['versionMax'], 1);
  },
);

port('closes with 4401 whose token is wrong [bad input 3a]', () => {
  const admit = (token: string | undefined) =>
    token === 'right'
      ? { name: 'shop', isValid: () => true, refusalOf: () => undefined }
      : ('unauthorized' as const);
  const { connect } = world({ admit });
  const [right, wrong, none] = [connect(), connect(), connect()];
  right.say(1, { ...HELLO, token: 'right' } as ClientRequest);
  wrong.say(1, { ...HELLO, token: 'wrong' } as ClientRequest);
  none.say(1, HELLO);
  assert.deepEqual(short(right.inbox), ['1 welcome']);
  assert.deepEqual([wrong.state.end, none.state.end], ['closed 4401', 'closed 4401']);
  // It lifts the limit on what a stranger may send.
  assert.deepEqual(
    [right, wrong, none].map(({ state }) => state.isGreeted),
    [true, false, false],
  );
  assert.deepEqual([...wrong.inbox, ...none.inbox], []);
});

port('refuses what a token does not grant, and closes with 4401 once it is taken back', () => {
  let refusal: CoterieError | 'unauthorized' = new CoterieError('FORBIDDEN', 'not this key');
  const admit = () => ({ name: 'shop', isValid: () => true, refusalOf: () => refusal });
  const { connect, handled } = world({ admit });
  const { say, inbox, state } = connect();
  say(1, HELLO);
  say(2, GET);
  assert.deepEqual(short(inbox), ['1 welcome', '2 FORBIDDEN']);
  refusal = 'unauthorized';
  say(3, GET);
  assert.deepEqual([state.end, handled.length], ['closed 4401', 0]);
});

port('closes with 4401 whoever is idle, or only pings, once the token is good no more', () => {
  const valid = new Set(['kept', 'expired', 'removed']);
  const admit = (token = '') => ({
    ...{ name: token, isValid: () => valid.has(token), refusalOf: () => undefined },
  });
  const { connect, clientPort } = world({ admit });
  const [kept, expired, removed] = [...valid].map((token) => {
    const connection = connect();
    connection.say(1, { ...HELLO, token } as ClientRequest);
    return connection;
  });
  valid.delete('expired');
  expired!.say(2, { type: 'ping' });
  assert.deepEqual(short(expired!.inbox), ['1 welcome']);
  valid.delete('removed');
  clientPort.checkTokens();
  const ends = [kept, expired, removed].map((each) => each!.state.end);
  assert.deepEqual(ends, ['open', 'closed 4401', 'closed 4401']);
});

port('answers OVERLOADED to more than its requests a second, and when to come back', () => {
  const { greeted, clock } = world({ config: { ...CONFIG, requestsPerSecondMax: 2 } });
  const { say, inbox } = greeted();
  for (const id of [2, 3, 4]) say(id, { type: 'ping' });
  assert.deepEqual(short(inbox), ['2 pong', '3 pong', '4 OVERLOADED']);
  clock.advance(500);
  say(5, { type: 'ping' });
  assert.equal(short(inbox).at(-1), '5 pong');
});

port('cuts a stranger who goes on sending nonsense, whatever its kind', () => {
  const { connect } = world();
  const { say, events, inbox, state } = connect();
  for (let id = 1; id <= 4; id++) {
    events.received(NONSENSE);
    say(id, GET);
  }
  assert.deepEqual([inbox.length, state.end], [8, 'open']);
  events.received(NONSENSE);
  say(9, HELLO);
  assert.deepEqual([inbox.length, state.end], [8, 'terminated']);
});

port('counts nonsense and a second HELLO among the requests of a second', () => {
  const { greeted } = world({ config: { ...CONFIG, requestsPerSecondMax: 2 } });
  const { say, events, inbox } = greeted();
  events.received(NONSENSE);
  say(2, HELLO);
  events.received(NONSENSE);
  say(3, HELLO);
  assert.deepEqual(short(inbox), ['0 BAD_FRAME', '2 BAD_ARGUMENT', '0 OVERLOADED', '3 OVERLOADED']);
});

port('closes with 4403 on a frame of the protocol between nodes [bad input 18a]', () => {
  const { connect } = world();
  const { events, state } = connect();
  events.received(encodeCbor([[0, 1, 'cluster', 'n2', 'start']]));
  assert.equal(state.end, 'closed 4403');
});

port('hands requests on and answers by id, in any order', () => {
  const { greeted, handled } = world();
  const { say, inbox } = greeted();
  say(10, GET);
  say(11, { type: 'status' });
  say(12, { type: 'ping' });
  assert.deepEqual(
    handled.map(({ request }) => request),
    [GET, { type: 'status' }],
  );
  handled[1]!.reply({ type: 'status-is', status: {} });
  handled[0]!.reply(VALUE);
  assert.deepEqual(short(inbox), ['12 pong', '11 status-is', '10 value']);
});

port('hears a handler that answers within the call, and only its first answer', () => {
  const handler = {
    welcome: () => ({
      node: nodeId('n1'),
      cluster: 'c1',
      limits: {},
      ringVersion: 0,
      addresses: [],
    }),
    handle: (_request: HandledRequest, reply: (reply: HandledReply) => void) => {
      reply(VALUE);
      reply(VALUE);
    },
  };
  const { greeted } = world({ handler });
  const { say, inbox, events } = greeted();
  say(5, GET);
  say(5, GET);
  events.closed(1000, '');
  assert.deepEqual(short(inbox), ['5 value', '5 value']);
});

port('answers INTERNAL when the handler crashes, logs it, and lives on', () => {
  const logged: string[] = [];
  const { greeted } = world({
    trace: { log: (_level, event) => logged.push(event) },
    handler: {
      welcome: () => ({
        node: nodeId('n1'),
        cluster: 'c1',
        limits: {},
        ringVersion: 0,
        addresses: [],
      }),
      handle: () => {
        throw new TypeError('a bug');
      },
    },
  });
  const { say, inbox, state } = greeted();
  say(5, GET);
  say(6, GET);
  assert.deepEqual(short(inbox), ['5 INTERNAL', '6 INTERNAL']);
  assert.equal(logged.length, 2);
  assert.equal(state.end, 'open');
});

port('refuses an id that is in flight, and the first request goes on [bad input 9d]', () => {
  const { greeted, handled, clock } = world({ config: { ...CONFIG, requestsPerSecondMax: 3 } });
  const { say, events, inbox } = greeted();
  say(10, GET);
  say(10, GET);
  events.received(encodeCbor([2, 10, new Uint8Array(), {}]));
  say(10, GET);
  // Under its own id each would be taken for the answer to the first.
  assert.deepEqual(short(inbox), ['0 DUPLICATE_REQUEST', '0 KEY_EMPTY', '0 OVERLOADED']);
  handled[0]!.reply(VALUE);
  clock.advance(1000);
  say(10, GET);
  assert.deepEqual(short(inbox).slice(3), ['10 value']);
  assert.equal(handled.length, 2);
});

port('answers OVERLOADED with a time to wait beyond the in-flight cap [bad input 15a]', () => {
  const counted: string[] = [];
  const { greeted, handled } = world({ turnedAway: (op, code) => counted.push(`${op} ${code}`) });
  const { say, inbox } = greeted();
  for (const id of [10, 11, 12, 13]) say(id, GET);
  assert.deepEqual(short(inbox), ['13 OVERLOADED']);
  const [, refusal] = inbox[0]!;
  assert.ok(refusal.type === 'failed' && Number(refusal.details['retryAfterMs']) > 0);
  assert.deepEqual(counted, ['get OVERLOADED'], 'the metrics show it');
  handled[0]!.reply(VALUE);
  say(13, GET);
  assert.equal(handled.length, 4);
});

port('announces a large answer, which a page on a slow wire waits for', () => {
  const { greeted, handled } = world({ config: ROOMY });
  const { say, inbox } = greeted();
  say(10, GET);
  handled[0]!.reply({ ...VALUE, state: 'found', values: [new Uint8Array(100_000)] });
  assert.deepEqual(short(inbox), ['0 coming', '10 value']);
  const [, announced] = inbox[0]!;
  assert.ok(announced.type === 'coming' && announced.bytes > 100_000);
});

port('answers the pings of a client with much in flight or unread: it is alive', () => {
  const { greeted } = world();
  const { say, inbox, state } = greeted();
  for (const id of [10, 11, 12]) say(id, GET);
  say(13, { type: 'ping' });
  state.bufferedBytes = 501;
  say(14, { type: 'ping' });
  say(12, { type: 'ping' });
  assert.deepEqual(short(inbox), ['13 pong', '14 pong', '0 DUPLICATE_REQUEST']);
});

port('cancels by id: one CANCELLED, and a late answer is nobody’s', () => {
  const { greeted, handled } = world();
  const { say, inbox } = greeted();
  say(10, GET);
  say(10, { type: 'cancel' });
  say(10, GET);
  handled[0]!.reply(VALUE);
  say(99, { type: 'cancel' });
  assert.deepEqual(short(inbox), ['10 CANCELLED']);
  handled[1]!.reply(VALUE);
  assert.deepEqual(short(inbox), ['10 CANCELLED', '10 value']);
});

port(
  'refuses new requests of a reader that is behind, and cuts it at the cap [bad input 7b]',
  () => {
    const { greeted, handled } = world();
    const { say, inbox, state } = greeted();
    say(10, GET);
    state.bufferedBytes = 501;
    say(11, GET);
    assert.deepEqual(short(inbox), ['11 OVERLOADED']);
    state.bufferedBytes = 1001;
    handled[0]!.reply(VALUE);
    assert.equal(state.end, 'terminated');
    say(12, GET);
    assert.equal(handled.length, 1);
  },
);

port('asks who is owed much to come again for more values, and does not cut it off', () => {
  const { greeted, handled } = world();
  const { say, inbox, state } = greeted();
  const keys = [keyOfText('a'), keyOfText('b')];
  const requests = keys.map(
    (key) => ({ type: 'get', key, strict: false, timeoutMs: 100 }) as const,
  );
  say(10, { type: 'get-many', requests });
  say(11, GET);
  say(12, { type: 'replica-get', key: keyOfText('c'), want: 'with-values' });
  handled[0]!.reply({ type: 'part', index: 0, answer: VALUE as ValueReply });
  state.bufferedBytes = 501;
  handled[0]!.reply({ type: 'part', index: 1, answer: VALUE as ValueReply });
  handled[0]!.reply({ type: 'done' });
  handled[1]!.reply(VALUE);
  handled[2]!.reply({ type: 'replica-is', role: 'owner', context: new Uint8Array([1]) });
  const parts = inbox.map(([, reply]) => (reply.type === 'part' ? reply.answer : reply));
  const words = parts.map((answer) => (answer.type === 'failed' ? answer.code : answer.type));
  assert.deepEqual(words, ['value', 'OVERLOADED', 'done', 'OVERLOADED', 'OVERLOADED']);
  assert.equal(state.end, 'open');
});

port(
  'refuses those that hold much while memory is short, and cuts the largest at the total',
  () => {
    const { greeted, budget } = world();
    const clients = Array.from({ length: 41 }, greeted);
    const [{ say, inbox }, ...others] = clients;
    const leaveUnread = (some, bytes) => {
      for (const { state, events } of some) {
        state.bufferedBytes = bytes;
        events.buffersChanged();
      }
    };
    leaveUnread([clients[0]], 400);
    say(10, GET);
    assert.deepEqual(short(inbox), [], 'the others read what they are given');
    leaveUnread(others, 300);
    say(11, GET);
    assert.deepEqual(short(inbox), ['11 OVERLOADED']);
    leaveUnread(others, 0);
    say(12, GET);
    assert.equal(inbox.length, 1, 'they have read it, and ask for nothing');
    leaveUnread(others, 390);
    assert.deepEqual(
      clients.map(({ state }) => state.end),
      ['terminated', ...others.map(() => 'open')],
    );
    for (const { events } of others) events.closed(1000, '');
    assert.equal(budget.heldBytes, 0);
  },
);

const putOf = (bytes, timeoutMs = 1000) => ({
  type: 'put',
  key: keyOfText('k'),
  value: new Uint8Array(bytes),
  contexts: [],
  putId: putId('a'.repeat(16)),
  writtenAt: 1,
  attempt: 1,
  strict: false,
  timeoutMs,
});

port('lets large frames take turns, in order, while small requests of others pass', () => {
  const { greeted, handled, clock, budget } = world({ config: ROOMY });
  const [heavy, light] = [greeted(), greeted()];
  for (let id = 10; id < 14; id++) heavy.say(id, putOf(100_000 + id));
  light.say(10, GET);
  const sizes = () => handled.map(({ request }) => request.value?.length ?? 0);
  assert.deepEqual([sizes(), heavy.state.isRead], [[100_010, 0], false]);
  assert.ok(budget.heldBytes > 400_000);
  for (const count of [3, 4, 5]) {
    clock.advance(1);
    assert.equal(handled.length, count);
  }
  assert.deepEqual([sizes().slice(2), heavy.state.isRead], [[100_011, 100_012, 100_013], true]);
  assert.equal(handled.at(-1).deadline.leftMs, 997);
  for (const { reply } of handled) reply(VALUE);
  assert.equal(budget.heldBytes, 0);
});

port('counts the parts of a request, and large replies, against the turn', () => {
  const { greeted, handled, turns } = world({ config: ROOMY });
  const { say } = greeted();
  for (const id of [10, 11, 12]) say(id, { type: 'get-many', requests: Array(128).fill(GET) });
  assert.equal(handled.length, 2);
  const before = turns.counts.steps;
  handled[0].reply({ type: 'part', index: 0, answer: { ...VALUE, values: [new Uint8Array(1e5)] } });
  assert.ok(turns.counts.steps > before + 1e5);
});

port('does not begin a write whose time has passed while it waited for its turn', () => {
  const { greeted, handled, clock } = world({ config: ROOMY });
  const { say, inbox } = greeted();
  say(10, putOf(100_000));
  say(11, putOf(100_000, 50));
  clock.advance(50);
  assert.deepEqual([handled.length, short(inbox)], [1, ['11 TIMEOUT']]);
});

port('refuses more requests of a client whose requests in flight make memory short', () => {
  const config = { ...ROOMY, allClientsBytesMax: 1, turnStepsMax: 1e9 };
  const { greeted, handled } = world({ config });
  const { say, inbox, state } = greeted();
  for (let id = 10; id < 30; id++) say(id, putOf(100_000));
  assert.deepEqual([handled.length, short(inbox)[0], state.end], [2, '12 OVERLOADED', 'open']);
});

port('reads large frames a few at a time, and goes on though those are stuck', () => {
  const { greeted, clock, budget } = world({ config: { ...ROOMY, allClientsBytesMax: 1.5e6 } });
  const clients = Array.from({ length: 5 }, greeted);
  for (const { state, events } of clients) {
    state.partBytes = 40_000;
    events.buffersChanged();
  }
  const read = () => clients.filter(({ state }) => state.isRead).length;
  assert.deepEqual([read(), budget.heldBytes], [2, 200_000]);
  clock.advance(10);
  assert.equal(read(), 2);
  for (let look = 1; look < 20; look++) clock.advance(10);
  assert.equal(read(), 4);
  for (const { events } of clients) events.closed(1006, '');
  clock.advance(10);
  assert.deepEqual([budget.heldBytes, clock.pending], [0, 0]);
});

port('counts the wait for room into the time of a large request, and of those behind it', () => {
  const { greeted, handled, clock, budget } = world({ config: { ...ROOMY, turnStepsMax: 1e9 } });
  const { say, inbox, state, events } = greeted();
  const setPartBytes = (partBytes) => {
    state.partBytes = partBytes;
    events.buffersChanged();
  };
  budget.record({ cut: assert.fail }, { held: 0.8 * budget.bytesMax, reserved: 0 });
  setPartBytes(40_000);
  for (let ms = 0; ms < 300; ms += 10) clock.advance(10);
  state.partBytes = 0;
  say(10, putOf(100_000, 150));
  say(11, putOf(10, 150));
  say(12, putOf(10, 1000));
  for (let ms = 0; ms < 5; ms++) clock.advance(1);
  say(13, putOf(10, 150));
  assert.deepEqual([short(inbox), handled.length], [['10 TIMEOUT', '11 TIMEOUT'], 2]);
});

port('answers with an error in place of a reply that would end the connection', () => {
  const outcomeOf = (config, unread, reply) => {
    const { greeted, handled } = world({ config });
    const { say, inbox, state } = greeted();
    say(10, GET);
    state.bufferedBytes = unread;
    handled[0].reply(reply);
    const [[, { code, details }]] = inbox;
    return [code, details.outcome, state.end];
  };
  const value = (bytes) => ({ ...VALUE, values: [new Uint8Array(bytes)] });
  const results = { type: 'operated', results: [new Uint8Array(200_000)], node: 'n1' };
  const huge = { ...ROOMY, clientBufferBytesMax: 2 ** 30 };
  assert.deepEqual(outcomeOf(ROOMY, 0, value(300_000)), ['VALUE_TOO_LARGE', 'refused', 'open']);
  assert.deepEqual(outcomeOf(huge, 0, value(2 ** 25)), ['VALUE_TOO_LARGE', 'refused', 'open']);
  assert.deepEqual(outcomeOf(ROOMY, 140_000, value(200_000)), ['OVERLOADED', 'refused', 'open']);
  assert.deepEqual(outcomeOf(ROOMY, 140_000, results), ['VALUE_TOO_LARGE', 'unknown', 'open']);
});

port('forgets what is in flight when the connection closes', () => {
  const { greeted, handled, clientPort, clock, budget } = world();
  const { say, inbox, state, events } = greeted();
  say(10, GET);
  say(11, GET);
  state.bufferedBytes = 900;
  events.buffersChanged();
  events.closed(1006, '');
  handled[0]!.reply(VALUE);
  assert.deepEqual(inbox, []);
  assert.equal(clientPort.sessions, 0);
  assert.equal(budget.heldBytes, 0, 'it would count against all others for ever');
  clock.advance(0);
  assert.equal(clock.pending, 0);
});

port('leaves no timer behind when a connection closes before HELLO', () => {
  const { connect, clock } = world();
  connect().events.closed(1006, '');
  assert.equal(clock.pending, 0);
});

port('tells everyone that it goes away, refuses what is new and answers what is in flight', () => {
  const { greeted, connect, handled, clientPort } = world();
  const [serving, waiting] = [greeted(), connect()];
  serving.say(10, GET);
  clientPort.announceGoingAway();
  serving.say(11, GET);
  serving.say(12, { type: 'status' });
  handled[0]!.reply(VALUE);
  assert.deepEqual(short(serving.inbox), ['0 going-away', '11 GOING_AWAY', '10 value']);
  assert.deepEqual(waiting.inbox, []);
  waiting.say(1, HELLO);
  assert.deepEqual(short(waiting.inbox), ['1 welcome', '0 going-away']);
});

port('says DRAINED only where every request that began has its answer', () => {
  const { greeted, connect, handled, clientPort } = world();
  const [answered, unanswered, stranger] = [greeted(), greeted(), connect()];
  answered.say(10, GET);
  unanswered.say(10, GET);
  clientPort.announceGoingAway();
  handled[0]!.reply(VALUE);
  clientPort.stop();
  assert.deepEqual(short(answered.inbox), ['0 going-away', '10 value', '0 drained']);
  assert.deepEqual(short(unanswered.inbox), ['0 going-away']);
  assert.deepEqual(stranger.inbox, []);
});

port('decodes nothing after DRAINED, not even input that had arrived before', () => {
  const { greeted, handled, clientPort } = world();
  const { say, arrive, events, inbox, state } = greeted();
  clientPort.announceGoingAway();
  arrive(encodeClientRequest(10, { type: 'status' }));
  clientPort.stop();
  say(11, { type: 'status' });
  events.closed(1001, '');
  assert.deepEqual(handled, []);
  assert.deepEqual([short(inbox), state.end], [['0 going-away', '0 drained'], 'closed 1001']);
});

port('sends clients away to connect anew once the time that WELCOME told has changed', () => {
  const { greeted, clientPort, clock } = world();
  const { inbox } = greeted();
  clock.advance(60_000);
  const toldMs = 1_760_000_060_000;
  for (const nowMs of [toldMs, toldMs + 5000, undefined]) clientPort.checkTimes(nowMs);
  assert.deepEqual(short(inbox), []);
  clientPort.checkTimes(toldMs - 3_600_000);
  clientPort.checkTimes(toldMs - 3_600_000);
  assert.deepEqual(short(inbox), ['0 going-away'], 'once');
});

port('sends away whose puts show a wrong clock, if WELCOME could not tell the time', () => {
  const welcome = () => ({
    ...{ node: nodeId('n1'), cluster: 'c1', limits: {}, ringVersion: 4, addresses: [] },
  });
  const { greeted, clientPort, clock } = world({ handler: { welcome, handle: () => undefined } });
  const nowMs = 1_760_000_000_000;
  const put = (writtenAt: number): PutRequest => ({
    ...{ type: 'put', key: keyOfText('k'), value: new Uint8Array(), contexts: [], attempt: 1 },
    ...{ putId: putId('0123456789abcdef'), writtenAt, strict: false, timeoutMs: 100 },
  });
  const [right, wrong, wrongInMany, reader] = [greeted(), greeted(), greeted(), greeted()];
  right.say(2, put(nowMs - 100));
  wrong.say(2, put(nowMs - 7_200_000));
  wrongInMany.say(2, { type: 'put-many', requests: [put(nowMs + 60_000)] });
  reader.say(2, GET);
  clock.advance(1000);
  clientPort.checkTimes(undefined);
  clientPort.checkTimes(nowMs + 1000);
  clientPort.checkTimes(nowMs + 1000);
  const told = [right, wrong, wrongInMany, reader].map(({ inbox }) => short(inbox));
  assert.deepEqual(told, [[], ['0 going-away'], ['0 going-away'], []]);
});

port('tells the greeted of a new ring, and where its nodes are', () => {
  const { greeted, connect, clientPort } = world();
  const [serving, waiting] = [greeted(), connect()];
  clientPort.announceRing(5);
  const addresses = ['ws://10.0.0.1:7400'];
  assert.deepEqual(serving.inbox, [[0, { type: 'ring-changed', ringVersion: 5, addresses }]]);
  assert.deepEqual(waiting.inbox, []);
});

port(
  'long results are encoded in slices, and reads beyond its share are told to come again',
  () => {
    const { clock, turns, handled, greeted } = world({ config: ROOMY });
    const { inbox, say } = greeted();
    const items = Array.from({ length: 5000 }, (_, at) => Uint8Array.of(at & 255, at >> 8));
    const listing = new Listing({
      type: 'set',
      count: 5000,
      bytes: 10_000,
      heldBytes: 100_000,
      each: () => items,
    });
    const commands = [{ name: 'smembers', args: [] }];
    for (const id of [2, 3, 4]) say(id, { ...GET, type: 'operate', commands, stopsAtError: true });
    for (const { reply } of handled)
      reply({ type: 'operated', results: [listing], node: 'n1', degraded: false });
    assert.deepEqual(
      inbox.map(([id, { code }]) => [id, code]),
      [[4, 'OVERLOADED']],
    );
    while (clock.pending > 0 && inbox.length < 3) clock.advance(0);
    const whole = [{ type: 'set', items }];
    assert.deepEqual(
      inbox.slice(1).map(([id, { results }]) => [id, results]),
      [
        [2, whole],
        [3, whole],
      ],
    );
    assert.ok(turns.counts.turns >= 9, `${turns.counts.turns} turns`);
  },
);

const HGETALL = { ...GET, type: 'operate', commands: [{ name: 'hgetall', args: [] }] };
const operated = (result) => ({ type: 'operated', results: [result], node: 'n1', degraded: false });

port('puts off a large read until there is room or its time is up, but no small one', () => {
  const config = {
    ...ROOMY,
    clientBufferBytesMax: 4e6,
    allClientsBytesMax: 12e6,
    turnStepsMax: 1e9,
  };
  const { clock, handled, greeted, budget } = world({ config });
  const [holders, { say, inbox }] = [[greeted(), greeted()], greeted()];
  const leaveUnread = (bytes) => {
    for (const { state, events } of holders) {
      state.bufferedBytes = bytes;
      events.buffersChanged();
    }
  };
  const listing = (bytes) => operated({ type: 'array', items: [new Uint8Array(bytes)] });
  const large = listing(1_200_000);
  const answers = () => short(inbox.splice(0).filter(([id]) => id !== 0));
  leaveUnread(1_800_000);
  holders[0].say(2, HGETALL);
  handled.pop().reply(large);
  leaveUnread(3_100_000);
  say(2, HGETALL);
  say(3, { ...HGETALL, timeoutMs: 1000 });
  say(4, GET);
  say(5, HGETALL);
  for (const { reply } of handled.splice(0, 2)) reply(large);
  handled.shift().reply({ ...VALUE, values: [new Uint8Array(1_200_000)] });
  handled.shift().reply(listing(900_000));
  clock.advance(100);
  assert.deepEqual([answers(), handled], [['4 value', '5 operated', '2 OVERLOADED'], []]);
  leaveUnread(0);
  clock.advance(10);
  handled.pop().reply(large);
  assert.deepEqual([answers(), budget.heldBytes], [['3 operated'], 0]);
});

port('a reply that is slow to encode is logged with its command, bytes and client', () => {
  const { clock, handled, greeted, activity } = world({ config: ROOMY }, { isTimed: true });
  const { inbox, say } = greeted();
  const items = Array.from({ length: 5000 }, () => Uint8Array.of(1));
  say(2, HGETALL);
  handled[0].reply(operated({ type: 'map', items }));
  while (clock.pending > 0 && inbox.length === 0) clock.advance(100);
  const [{ command, client, ms, bytes }, ...more] = activity.logged;
  assert.deepEqual([command, client.name, ms, more], ['hgetall', 'test', clock.monotonicMs(), []]);
  assert.ok(bytes > 5000);
});

port('logs an unexpected error at any step, and ends only that connection', () => {
  const crash = () => assert.fail('injected');
  const long = new Listing({ type: 'set', count: 5000, bytes: 1, heldBytes: 1, each: crash });
  const steps = {
    decoding: ({ events }) =>
      events.received(new Proxy(NONSENSE, { get: (_, name) => (name === 'length' ? 1 : crash()) })),
    admitting: ({ say }) => say(2, { type: 'status' }),
    answering: (_, reply) =>
      reply({
        ...VALUE,
        get values() {
          return crash();
        },
      }),
    'answering in slices': (_, reply) => reply(operated(long)),
  };
  for (const [name, step] of Object.entries(steps)) {
    const logged = [];
    const { greeted, handled } = world({
      trace: { log: (_, event) => logged.push(event) },
      admit: () => ({ refusalOf: () => undefined }),
      needs: ({ type }) => (type === 'status' ? crash() : []),
    });
    const [struck, other] = [greeted(), greeted()];
    for (const { say } of [struck, other]) say(10, GET);
    step(struck, handled[0].reply);
    handled[1].reply(VALUE);
    const found = [struck.state.end, logged, short(other.inbox)];
    assert.deepEqual(found, ['terminated', ['client-request.crashed'], ['10 value']], name);
  }
});

port('a frame that waits for its stage is copied, and is decoded before a close', () => {
  const { greeted, handled } = world();
  const { arrive, events } = greeted();
  const frame = encodeClientRequest(2, GET);
  arrive(frame);
  frame.fill(0xff);
  assert.equal(handled.length, 0);
  events.closed(1000, '');
  assert.deepEqual(
    handled.map(({ request }) => request.key),
    [GET.key],
  );
});

port.run();
