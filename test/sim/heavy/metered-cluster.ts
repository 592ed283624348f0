/** Three simulated nodes, with clients at both ports of the first, run one turn at a time. */
import * as assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { luaEngine } from '../../../src/adapters/lua/lua-engine.ts';
import { nodeDigest } from '../../../src/adapters/node-digest.ts';
import { BYTES_PER_STEP } from '../../../src/core/base/slices.ts';
import { RedisPort, factsOf } from '../../../src/redis/redis-port.ts';
import { decodeServerReply } from '../../../src/wire/reply-codec.ts';
import { encodeClientRequest } from '../../../src/wire/request-encoder.ts';
import { encoded } from '../../redis/resp-client.ts';
import { NO_LOG, clusterOf } from '../cluster.ts';
import { CONFIG, scaled } from './sizes.ts';
import { work } from './work.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc');

/** Returns the memory in use. A second garbage collection waits for the first to free buffers. */
export const liveBytes = () => {
  collect();
  collect({ type: 'minor' });
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
};

/** Resolves when all promises that can go on have done so. */
const settled = () => new Promise((resolve) => process.nextTick(resolve));

/** In one turn, libuv reads a socket up to 32 times. */
const [READS_PER_TURN, READ_BYTES] = [32, scaled(65_536)];
const LAST_REPLY = '$4\r\nlast\r\n';
const HELLO = { type: 'hello', versionMin: 1, versionMax: 1, client: 'test' };

/** Both kinds of client use this socket. Unless it is prompt, output waits until it reads. */
class Socket {
  input = [];
  output = [];
  unreadBytes = 0;
  isReading = true;
  isCut = false;

  stream = {
    remote: 'client:1',
    local: { host: 'node', port: 6379 },
    write: (bytes) => this.#take(Buffer.from(bytes)),
    writeShared: (parts) => parts.forEach((part) => this.#take(part)),
    send: (frame) => this.#take(frame),
    bufferedBytes: () => (this.isPrompt ? 0 : this.unreadBytes),
    setReading: (isReading) => (this.isReading = isReading),
    greeted: () => undefined,
    end: () => (this.isEnded = true),
    close: () => (this.isCut = true),
    terminate: () => (this.isCut = true),
  };

  #take(bytes) {
    work.steps += bytes.length / BYTES_PER_STEP;
    this.unreadBytes += bytes.length;
    this.output.push(bytes);
  }

  deliver() {
    for (let bytes = 0; bytes < READS_PER_TURN * READ_BYTES;) {
      if (!this.isReading || this.input.length === 0) return;
      bytes += this.input[0].length;
      this.events.received(this.input.shift());
    }
  }

  read() {
    for (const bytes of this.output.splice(0)) this.hear(bytes);
    this.unreadBytes = 0;
  }
}

class RedisClient extends Socket {
  #tail = LAST_REPLY;
  errors = [];

  get isAnswered() {
    return this.isEnded || this.#tail.endsWith(LAST_REPLY);
  }

  send(commands) {
    const bytes = Buffer.from([...commands, 'PING last'].map(encoded).join(''), 'latin1');
    for (let at = 0; at < bytes.length; at += READ_BYTES)
      this.input.push(bytes.subarray(at, at + READ_BYTES));
    this.#tail = '\n';
  }

  hear(bytes) {
    if (this.isAnswered) return;
    const text = this.#tail + Buffer.from(bytes).toString('latin1');
    this.errors.push(...(text.match(/(?<=\n-)[A-Z].*/g) ?? []));
    this.#tail = text.slice(-LAST_REPLY.length);
  }
}

/** Like coterie's client, this one retries when told to, and follows a watch to its end. */
class NativeClient extends Socket {
  #unanswered = new Map();
  #lastId = 0;
  errors = [];

  get isAnswered() {
    return this.#unanswered.size === 0;
  }

  send(requests) {
    for (const request of requests) {
      this.#unanswered.set(++this.#lastId, request);
      this.input.push(encodeClientRequest(this.#lastId, request));
    }
  }

  hear(frame) {
    const { id, reply } = decodeServerReply(frame);
    const request = this.#unanswered.get(id);
    if (request === undefined) return;
    if (reply.type === 'changes' && !reply.caughtUp)
      return void this.input.push(encodeClientRequest(id, { type: 'more' }));
    const { type, code, message, results = [] } = reply.answer ?? reply;
    if (reply.type !== 'part') this.#unanswered.delete(id);
    if (code === 'OVERLOADED')
      return this.send([reply.type === 'part' ? request.requests[reply.index] : request]);
    if (type === 'failed') this.errors.push(`${code} ${message}`);
    for (const result of results) if (result?.type === 'error') this.errors.push(result.text);
  }
}

export class MeteredCluster {
  #clients = new Set();
  #scripts = 0;
  #clock;
  #node;
  #port;

  /** `more` has further options of the world. */
  constructor(more = {}) {
    const lua = luaEngine();
    const engine = { ...lua, run: (...args) => this.#runScript(() => lua.run(...args)) };
    // With two copies, the first node owns some keys, and passes on the requests for others.
    const options = { seed: 1, nodes: 3, n: 2, config: CONFIG, scripts: engine, writeLog: NO_LOG };
    const { world } = clusterOf({
      ...options,
      ...more,
      strong: [{ prefix: 'strong:', home: 'default' }],
    });
    world.clock.advance(5000);
    const [{ id, node, clock }] = world.hosts;
    const memory = () => ({ allocatedBytes: 0, residentBytes: 0 });
    this.#clock = world.clock;
    this.#node = node;
    this.#port = new RedisPort({
      handler: node.handler,
      node: { ...factsOf(node, { self: id, clock, digest: nodeDigest }), memory },
      config: CONFIG,
      clock,
      trace: { log: () => undefined },
      engine,
      sentinel: {},
      sha1: (bytes) => hash('sha1', bytes),
    });
    node.extend({ on: { housekeeping: () => this.#port.review() } });
  }

  /** Returns the sum of a metric of the client port. */
  metric(wanted) {
    const { values } = this.#node.clientPort.metrics().find(({ name }) => name === wanted);
    return values.reduce((sum, { value }) => sum + value, 0);
  }

  /** Sends commands to the Redis port, or requests to the client port, on a new connection. */
  async connect(sent, token) {
    const client = sent[0]?.type === undefined ? this.#redis() : await this.#native(token);
    client.send(sent);
    return client;
  }

  #redis() {
    const client = new RedisClient();
    client.events = this.#port.accept(client.stream);
    this.#clients.add(client);
    return client;
  }

  async #native(token) {
    const client = new NativeClient();
    client.events = this.#node.clientPort.accept(client.stream);
    this.#clients.add(client);
    client.send([{ ...HELLO, token }]);
    await this.run();
    return client;
  }

  async closeAll() {
    for (const { events } of this.#clients) events.closed();
    this.#clients.clear();
    await this.run();
  }

  /**
   * Runs until all clients have their answers. They read only when the nodes have nothing else to
   * do, unless they are prompt. Returns the most steps and scripts of one turn, the most that one
   * client had to read, and the most memory beyond `bytesBefore` and what stays. Weighing that is
   * slow, so it is done only after `weighAfter` steps, and when the clients first have much to
   * read.
   */
  async run(weighAfter = Infinity, bytesBefore = 0) {
    const seen = { turnSteps: 0, turnScripts: 0, steps: 0, unreadBytes: 0, heldBytes: 0 };
    const weights = {};
    const clients = [...this.#clients];
    const deadlineMs = this.#clock.nowMs + 30_000;
    for (let quietFromMs = this.#clock.nowMs; ;) {
      const { steps, scripts } = await this.#turn(clients);
      seen.steps += steps;
      seen.turnSteps = Math.max(seen.turnSteps, steps);
      seen.turnScripts = Math.max(seen.turnScripts, scripts);
      if (seen.steps > weighAfter) weights.busy ??= liveBytes();
      this.#read(clients.filter(({ isPrompt, unreadBytes }) => isPrompt && unreadBytes > 0));
      if (steps > CONFIG.turnStepsMax / 4) quietFromMs = this.#clock.nowMs;
      if (this.#clock.nowMs < quietFromMs + 20) continue;
      const behind = clients.filter(({ unreadBytes }) => unreadBytes > 0);
      if (behind.length === 0 && clients.every(({ isAnswered, isCut }) => isAnswered || isCut))
        break;
      assert.ok(this.#clock.nowMs < deadlineMs, 'a request has no answer');
      const unread = behind.map(({ unreadBytes }) => unreadBytes);
      seen.unreadBytes = Math.max(seen.unreadBytes, ...unread);
      if (unread.reduce((sum, bytes) => sum + bytes, 0) > CONFIG.clientBufferBytesMax)
        weights.unread ??= liveBytes();
      this.#read(behind);
      quietFromMs = this.#clock.nowMs;
    }
    const weighed = Object.values(weights);
    if (weighed.length > 0)
      seen.heldBytes = Math.max(...weighed) - Math.max(bytesBefore, liveBytes());
    const [error] = clients.flatMap(({ errors, isCut }) =>
      isCut ? ['cut off'] : errors.splice(0),
    );
    return { ...seen, error };
  }

  #read(clients) {
    for (const client of clients) {
      client.read();
      this.#clock.schedule(() => client.events.sent?.(), 0);
    }
  }

  /**
   * A turn is the input that has come, and then all tasks that are due. The tasks that those leave
   * belong to the next. Frames take random times, so the nodes seldom have a turn at the same
   * moment.
   */
  async #turn(clients) {
    [work.steps, this.#scripts] = [0, 0];
    for (const client of clients) client.deliver();
    if ((await this.#runDue()) === 0 && work.steps === 0) {
      // Time passes until the next task, but only so far that the clients can act.
      const pause = this.#clock.schedule(() => undefined, 10);
      for (const { nowMs } = this.#clock; this.#clock.nowMs === nowMs;) this.#clock.step();
      pause.cancel();
      await this.#runDue();
    }
    return { steps: work.steps, scripts: this.#scripts };
  }

  async #runDue() {
    let isOver = false;
    await settled();
    this.#clock.schedule(() => (isOver = true), 0);
    for (let tasks = 0; ; tasks++) {
      this.#clock.step();
      if (isOver) return tasks;
      await settled();
    }
  }

  /** A script has limits of its own, so its work does not count. */
  #runScript(run) {
    const { steps } = work;
    try {
      return run();
    } finally {
      if (work.steps - steps > CONFIG.turnStepsMax) this.#scripts += 1;
      work.steps = steps;
    }
  }
}
