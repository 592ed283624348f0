/** Runs the Redis port on a virtual clock, in front of a node whose replies the test gives. */
import * as assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { luaEngine } from '../../src/adapters/lua/lua-engine.ts';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { bytesOfString, showKey } from '../../src/core/base/ids.ts';
import { Listing } from '../../src/core/datatypes/listing.ts';
import { accessBy } from '../../src/node/clients/client-api/client-access.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { MemoryBudget } from '../../src/node/requests/memory/memory-budget.ts';
import { WaitingLine } from '../../src/node/requests/coordinator/waiting-line.ts';
import { Stages } from '../../src/node/runtime/turns/stages.ts';
import { Turns } from '../../src/node/runtime/turns/turns.ts';
import { RedisPort } from '../../src/redis/redis-port.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { activityOn } from '../client-activity.ts';
import { encoded, replyParser } from './resp-client.ts';

/**
 * `asked` lists the requests that reached the node, each with ways to answer it. With
 * `holdsMany`, `many` lists the reads of many keys. Otherwise they find no agreed key.
 */
export const portWith = ({
  tokens,
  links,
  intercept,
  logged,
  partitions = 0,
  capacity = Infinity,
  holdsMany = false,
  ...config
} = {}) => {
  const time = new WorldClock();
  const clock = new LifeClock(time);
  const asked = [];
  const settled =
    (act) =>
    (...args) => {
      act(...args);
      time.advance(1);
    };
  const many = [];
  const readMany = ({ requests }, reply) => {
    if (!holdsMany) return reply({ type: 'done' });
    /** Takes a value for each key, or undefined where the owners disagree. */
    const answer = settled((...values) => {
      const indexes = [...values.keys()].filter((at) => values[at] !== undefined);
      const answers = indexes.map((at) => ({ type: 'value', values: [values[at]] }));
      if (indexes.length > 0) reply({ type: 'parts', indexes, answers });
      reply({ type: 'done' });
    });
    many.push({ keys: requests.map(({ key }) => key), reply: settled(reply), answer });
  };
  const handle = (request, reply, deadline) =>
    (request.type === 'get-many' ? readMany : handleOne)(request, reply, deadline);
  const handleOne = ({ key = '', commands = [], after }, reply, { leftMs }) =>
    asked.push({
      after,
      leftMs,
      reply,
      text: `${showKey(key)}: ${commands.map(({ name }) => name).join(' ')}`,
      answer: settled((...results) => reply({ type: 'operated', results })),
      fail: settled((code, outcome) =>
        reply({ type: 'failed', code, message: 'why', details: { outcome } }),
      ),
    });
  const whole = { ...DEFAULT_CONFIG, ...config, links: { ...DEFAULT_CONFIG.links, ...links } };
  const budget = new MemoryBudget(clock, whole);
  const turns = new Turns(clock, whole);
  const stalledAt = [];
  const stalls = {
    nowMs: () => time.nowMs,
    stalls: () => stalledAt.length,
    isCatchingUp: () => time.nowMs < stalledAt.at(-1) + 100,
  };
  const stages = new Stages(clock, { log: assert.fail });
  const load = { isFull: () => asked.length >= capacity, blockingReads: () => 0 };
  const line = new WaitingLine({ clock, stages, turns, load, nursery: { refused() {} } });
  const throttled = (request, reply, deadline) => {
    if (line.takes(request, reply, deadline, throttled)) return;
    if (load.isFull()) reply({ type: 'failed', code: 'OVERLOADED', details: {} });
    else handle(request, reply, deadline);
  };
  const activity = activityOn(clock, { config: whole });
  const port = new RedisPort({
    handler: { handle: activity.timer.around(intercept?.(handle) ?? throttled) },
    node: {
      activity,
      budget,
      turns,
      stages,
      stalls,
      isStrong: (key) => key.startsWith('strong'),
      flushes: { run: (flush) => flush('id') },
      hasDefaultTtl: () => false,
      partitions: () => partitions,
      positionOf: (key) => Uint8Array.of(Number.parseInt(key), 0, 0, 0, 0, 0),
      nowMs: () => clock.wallMs(),
    },
    config: whole,
    clock,
    trace: { log: (level, event) => logged?.push(event) ?? assert.notEqual(level, 'error', event) },
    admit: tokens && accessBy(() => tokens, { clock, digest: nodeDigest }),
    engine: luaEngine(),
    sha1: (bytes) => hash('sha1', bytes),
  });
  /** A client that `isSlow` takes only the bytes that it is told to `read`. */
  const connect = ({ isSlow = false } = {}) => {
    const replies = [];
    const client = {
      state: 'open',
      isRead: true,
      unreadBytes: 0,
      readBytes: 0,
      isRefused: false,
      /** These pieces of commands are in the socket, and arrive whenever it is read. */
      unsent: [],
      read: (bytesMax) => {
        const bytes = Math.min(bytesMax, client.unreadBytes);
        client.readBytes += bytes;
        client.unreadBytes -= bytes;
        // Node.js joins all waiting writes, and tells only when the last has finished.
        if (bytes > 0 && client.unreadBytes === 0) client.events.sent();
      },
      write: settled((text) => client.events.received(bytesOfString(text))),
      send: (...commands) => client.write(commands.map(encoded).join('')),
      /** Returns the replies since the last call, with errors cut to their prefixes. */
      heard: () => replies.splice(0).map(prefixOnly),
    };
    const deliverUnsent = () => {
      while (client.isRead && client.unsent.length > 0)
        client.events.received(bytesOfString(client.unsent.shift().map(encoded).join('')));
    };
    client.events = port.accept({
      remote: 'client:1',
      local: { host: 'node', port: 6379 },
      write: isSlow
        ? (bytes) => {
            client.unreadBytes += bytes.length;
            client.lastBytes = bytes.slice(-16);
            client.isRefused ||= bytes[0] === '-'.charCodeAt(0);
          }
        : replyParser((reply) => replies.push(reply)),
      sentBytes: () => client.readBytes,
      bufferedBytes: () => client.unreadBytes,
      setReading: (isRead) => {
        client.isRead = isRead;
        clock.endOfTurn(deliverUnsent);
      },
      end: () => (client.state = 'ended'),
      terminate: () => (client.state = 'cut'),
    });
    return client;
  };
  return {
    port,
    activity,
    budget,
    turns,
    time,
    clock,
    asked,
    many,
    connect,
    client: connect(),
    stall: () => stalledAt.push(time.nowMs),
    texts: () => asked.map(({ text }) => text),
  };
};

const prefixOnly = (reply) =>
  Array.isArray(reply) ? reply.map(prefixOnly) : reply.replace(/^(-\w+) .*/, '$1');
export const times = (count, item) => Array(count).fill(item);

/** Returns a long list, and how many of its items have been decoded. */
export const listingOf = (count, nameOf = (at) => `member ${at}`) => {
  const decoded = { count: 0 };
  function* each() {
    for (let at = 0; at < count; at++, decoded.count++) yield bytesOfString(nameOf(at));
  }
  const bytes = 30 * count;
  return { decoded, result: new Listing({ type: 'set', count, bytes, heldBytes: bytes, each }) };
};
