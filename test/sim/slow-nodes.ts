/** What the stories of stepping aside share. */
import * as assert from 'node:assert/strict';
import { lastOf, requestOf, send } from './typed-cluster.ts';

/** Sends INCRs for `ms` through the running nodes in turn. */
export const count = (world, ms, everyMs = 100) => {
  const running = [...world.hosts.keys()].filter((at) => world.hosts[at].node !== undefined);
  return Array.from({ length: ms / everyMs }, (_, turn) => {
    world.clock.advance(everyMs);
    const at = running[turn % running.length];
    return Object.assign(send(world, at, requestOf('incr', { timeoutMs: 5000 })), { at });
  });
};

export const assertEachOnce = (world, sent) => {
  world.clock.advance(1000);
  assert.deepEqual(
    sent.filter(({ reply }) => reply.type !== 'operated'),
    [],
  );
  assert.equal(new Set(sent.map(({ reply }) => lastOf(reply))).size, sent.length);
};

export const asideIn = ({ hosts }) => hosts.filter(({ node }) => node?.isAside).map(({ id }) => id);
export const timesAside = ({ transcript }) =>
  transcript.filter((it) => it.includes(' node.aside ')).length;
export const admin = ({ ask }, at, command, args = {}) =>
  ask(at, { type: 'admin', command, args, timeoutMs: 1000 }, 10);

/** Each fault returns the function that ends it. */
export const slowDisk =
  (ms) =>
  (_, { disk }) => {
    disk.faults.commitMs = [ms, ms + 5];
    return () => (disk.faults.commitMs = [0.2, 3]);
  };
export const pauses =
  (ms, everyMs) =>
  (world, { clock }) => {
    let isOver = false;
    const again = () => {
      if (isOver) return;
      clock.pause(ms);
      world.clock.schedule(again, everyMs());
    };
    again();
    return () => (isOver = true);
  };
export const lateMessages = ({ network }, { name }) => {
  network.fartherMs = (from) => (from === name ? 100 : 0);
  return () => (network.fartherMs = () => 0);
};
