/** A command or transaction does in a pipeline what it does alone. The nodes are simulated. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { bytesOfString } from '../../src/core/base/ids.ts';
import { withKnobs } from '../../src/core/base/knobs.ts';
import { DEFAULT_SITE } from '../../src/core/ring/sites.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { RedisPort, factsOf } from '../../src/redis/redis-port.ts';
import { World } from '../../src/sim/world/world.ts';
import { until } from '../sim/cluster.ts';
import { suite } from '../suite.ts';
import { portWith } from './mock-port.ts';
import { encoded, replyParser } from './resp-client.ts';

const test = suite('batches of the Redis port');

const times = (count, itemAt) => Array.from({ length: count }, (_, at) => itemAt(at));
const multi = (...commands) => ['MULTI', ...commands, 'EXEC'];
const errorsIn = (replies) => replies.flat().filter((reply) => reply.startsWith('-'));
const withFewSteps = (task) => withKnobs({ 'operation.steps': 100_000 }, task);
const SMALL_REPLIES = { replica: { ...DEFAULT_CONFIG.replica, recordBytesMax: 20_000 } };

/**
 * `pipelines` has a function for each node, which sends commands at once and returns their replies.
 */
const setUp = ({ config = {}, portConfig = config, ...options } = {}) => {
  const strong = [{ prefix: 'strong', home: DEFAULT_SITE }];
  const world = new World({ seed: 1, nodes: 2, digest: nodeDigest, config, strong, ...options });
  for (const host of world.hosts) world.start(host);
  world.clock.advance(5000);
  const pipelines = world.hosts.map(({ id: self, clock, node }) => {
    assert.ok(node.isStrong('strong'));
    const port = new RedisPort({
      handler: node.handler,
      node: factsOf(node, { self, clock, digest: nodeDigest }),
      config: { ...DEFAULT_CONFIG, ...portConfig },
      clock,
      trace: { log: (level, event) => assert.notEqual(level, 'error', event) },
    });
    const replies = [];
    const write = replyParser((reply) => replies.push(reply));
    const events = port.accept({ write, bufferedBytes: () => 0, setReading: () => {} });
    return (commands) => {
      clock.setTimeout(() => events.received(bytesOfString(commands.map(encoded).join(''))), 0);
      until(world, 'all replies', () => replies.length === commands.length, 60_000, 1);
      return replies.splice(0);
    };
  });
  return { pipelines, send: pipelines[0] };
};

for (const key of ['plain', 'strong']) {
  const fill = `RPUSH ${key} ${times(100, (at) => at).join(' ')}`;

  test(`pipelined transactions on a ${key} key are whole`, () => {
    const { send } = setUp();
    send([fill]);
    const moves = times(30, (at) => multi(`LREM ${key} 0 ${at}`, `LPUSH ${key} ${at}`));
    assert.deepEqual(errorsIn(withFewSteps(() => send(moves.flat()))), []);
    assert.deepEqual(send([`LLEN ${key}`]), [':100']);
  });

  test(`long numbers do not fill the reply within a transaction on a ${key} key`, () => {
    const { send } = setUp({ config: SMALL_REPLIES });
    const sums = times(10, () => multi(`HINCRBYFLOAT ${key} a 1e4900`, `HINCRBY ${key} b 1`));
    assert.deepEqual(errorsIn(send(sums.flat())), []);
  });

  test(`a transaction that reaches a limit changes nothing of a ${key} key`, () => {
    const { send, pipelines } = setUp({ config: SMALL_REPLIES });
    send([fill, `RPUSH ${key} ${'x'.repeat(5000)}`]);
    for (const pipeline of pipelines) {
      for (const costly of [`LREM ${key} 0 absent`, `LINDEX ${key} -1`]) {
        const commands = multi(`LPOP ${key}`, ...times(20, () => costly), `LPUSH ${key} 0`);
        const replies = withFewSteps(() => pipeline([...commands, `LLEN ${key}`]));
        assert.equal(replies.pop(), ':101');
        assert.equal(replies.at(-1).length, 23);
        for (const reply of replies.at(-1).slice(1)) assert.match(reply, /^-TOOLARGE nothing was/);
      }
    }
  });

  test(`transactions on a ${key} key are whole where the owner's limit is lower`, () => {
    const { send } = setUp({ config: SMALL_REPLIES, portConfig: {} });
    const sums = times(10, () => multi(`HINCRBYFLOAT ${key} a 1e4900`, `HINCRBY ${key} b 1`));
    const counts = send(sums.flat()).filter(Array.isArray);
    assert.deepEqual(
      counts.map((replies) => replies[2]),
      times(10, (at) => `:${at + 1}`),
    );
  });

  test(`a pipelined command sees the default lifetime of a ${key} key`, () => {
    const { send } = setUp({ prefixDefaults: [{ prefix: key, ttlMs: 60_000 }] });
    assert.deepEqual(send([`INCR ${key}`, `TTL ${key}`, `DEL ${key}`]), [':1', ':60', ':1']);
    assert.deepEqual(send([`SET ${key} v`, `PERSIST ${key}`]), ['+OK', ':1']);
    assert.deepEqual(send([`TTL ${key}`]), [':-1']);
  });
}

test('a transaction that may search its key shares no batch with another', () => {
  const { client, asked, texts } = portWith();
  const move = multi('LREM k 0 a', 'LPUSH k a');
  client.send('LPUSH k a');
  client.send(...move, ...move);
  asked.shift().answer(1n);
  assert.deepEqual(texts(), ['k: lrem lpush']);
});

test('a transaction has 10,000 commands for one key', () => {
  const { send, pipelines } = setUp();
  for (const [at, command] of ['SADD s', 'ZADD z 1', 'RPUSH l'].entries()) {
    const replies = pipelines[at % 2](multi(...times(10_000, (item) => `${command} ${item}`)));
    assert.deepEqual(errorsIn(replies), []);
  }
  assert.deepEqual(send(['SCARD s', 'ZCARD z', 'LLEN l']), [':10000', ':10000', ':10000']);
  const errors = errorsIn(send(multi(...times(10_001, () => 'INCR n'))));
  assert.match(errors.join(), /^-TOOLARGE .* 10000 commands.*,-EXECABORT/);
});

test.run();
