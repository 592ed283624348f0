/** Other requests run between two stages of a request (A24). */
import * as assert from 'node:assert/strict';
import { marksOf } from '../../src/core/base/errors.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { Replica } from '../../src/node/requests/replica/replica.ts';
import { RecordStore } from '../../src/node/storage/store/record-store.ts';
import { suite } from '../suite.ts';
import { cluster, codeOf } from './cluster.ts';
import { KEY, lastOf, requestOf } from './typed-cluster.ts';

const stories = suite('requests in stages');

const GET = { type: 'get', key: KEY, strict: false, timeoutMs: 3000 };
const on = (name, command) => ({ ...requestOf(command), key: keyOfText(name) });
const outcomeOf = (reply) =>
  reply.type === 'failed' ? marksOf(reply.code, reply.details).outcome : lastOf(reply);

/** Gives the first node all requests within one turn, and returns their replies. */
const together = (world, requests, beforeStages = () => {}) => {
  const replies = [];
  const { handler } = world.hosts[0].node;
  requests.forEach((request, at) => handler.handle(request, (reply) => (replies[at] = reply)));
  beforeStages();
  world.clock.advance(8000);
  return replies;
};

stories('a lone node begins requests in the order in which they came, also on a cold file', () => {
  for (const readMs of [undefined, [1, 2]]) {
    const { world } = cluster(1);
    world.hosts[0].disk.faults.readMs = readMs;
    const [incr, get] = [requestOf('incr'), requestOf('get')];
    const replies = together(world, [incr, incr, get, incr, GET, incr]);
    assert.equal(Buffer.from(replies.splice(4, 1)[0].values[0]).toString(), '3');
    assert.deepEqual(replies.map(lastOf), [1, 2, '2', 3, 4]);
  }
});

stories('a lone node refuses none of many reads at once', () => {
  const reads = Array.from({ length: 2000 }, (_, at) => on(`k${at}`, 'get'));
  assert.deepEqual(new Set(together(cluster(1).world, reads).map(codeOf)), new Set(['operated']));
});

stories('writes that wait for their stages count as load, and the surplus is refused', () => {
  const writes = Array.from({ length: 300 }, (_, at) => on(`k${at}`, 'incr'));
  for (const [config, applied] of [
    [{}, 256],
    [{ coordinatorsMax: 64 }, 20],
  ]) {
    const outcomes = together(cluster(1, 1, config).world, writes).map(outcomeOf);
    assert.deepEqual(new Set(outcomes), new Set([1, 'refused']));
    assert.ok(outcomes.filter((each) => each === 1).length >= applied);
  }
});

stories('a stall between two stages refuses the write', () => {
  const { world } = cluster(1);
  const incr = { ...requestOf('incr'), timeoutMs: 60_000 };
  const [reply] = together(world, [incr], () => world.hosts[0].clock.pause(5000));
  assert.deepEqual([outcomeOf(reply), world.hosts[0].node.recordOf(KEY)], ['refused', undefined]);
});

for (const [stage, { prototype }, method, outcomes] of [
  ['read', Replica, 'answerOf', [1, 1, 2]],
  ['apply', Replica, 'openState', ['unknown', 1, 1]],
  ['replicate', RecordStore, 'whenDurable', ['unknown', 1, 2]],
]) {
  stories(`an error in the stage ${stage} fails no other request, and frees its key`, () => {
    const { world } = cluster(1);
    const sound = prototype[method];
    prototype[method] = () => {
      prototype[method] = sound;
      throw new Error('planted');
    };
    const replies = together(world, [on('a', 'incr'), on('b', 'incr'), on('a', 'incr')]);
    assert.equal(prototype[method], sound);
    assert.deepEqual(replies.map(outcomeOf), outcomes);
    assert.equal(world.hosts[0].node.coordinators, 0);
  });
}

stories.run();
