/** Bulk work on a disk that takes 2 ms for each row, and holds the node meanwhile (RULES A22). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { suite } from '../suite.ts';
import { clusterOf } from './cluster.ts';

const stories = suite('bulk work on cold data');

const ROWS = 1200;
const ROW_MS = 2;

/** Makes reads of records take time. The result sums it up, and keeps the longest step. */
const slowDown = (world, host) => {
  const reads = { isSlow: false, ms: 0, longestMs: 0 };
  const open = host.disk.open.bind(host.disk);
  host.disk.open = (clock, random) => {
    const storage = open(clock, random);
    const monotonicMs = clock.monotonicMs.bind(clock);
    clock.monotonicMs = () => monotonicMs() + clock.pausedForMs;
    const range = (table, bounds) => {
      const entries = storage.range(table, bounds);
      if (table !== 'records' || !reads.isSlow) return entries;
      reads.ms += ROW_MS * entries.length;
      clock.pause(clock.pausedForMs + ROW_MS * entries.length);
      reads.longestMs = Math.max(reads.longestMs, clock.pausedForMs);
      return entries;
    };
    return { ...storage, range };
  };
  world.crash(host);
  world.start(host);
  return reads;
};

/** All founders are cold, and their clients wait longer than the threshold. n4 is spare. */
const coldCluster = () => {
  const admission = { ...DEFAULT_CONFIG.admission, thresholdMs: 0.01 };
  const config = { admission, asideFactor: 0 };
  const c = clusterOf({ seed: 1, nodes: 4, founders: 3, partitions: 4, config });
  const { world } = c;
  for (let at = 0; at < ROWS; at++) c.put(0, 'v', { key: keyOfText(`k${at}`) }, 15);
  world.clock.advance(3000);
  const reads = world.hosts.slice(0, 3).map((host) => slowDown(world, host));
  const send = (request, then = () => {}) =>
    world.ask(world.hosts[0], { timeoutMs: 3000, ...request }, then);
  const serve = (ms) => {
    for (let left = ms; left > 0; left -= 50) {
      send({ type: 'get', key: keyOfText('k0'), strict: false });
      world.clock.advance(50);
    }
  };
  serve(8000);
  for (const each of reads) each.isSlow = true;
  for (const { disk } of world.hosts) disk.faults.readMs = [ROW_MS, ROW_MS];
  /** The largest share of the next second that a node spends reading. */
  const busyShare = () => {
    for (const each of reads) each.ms = 0;
    serve(1000);
    return Math.max(...reads.map(({ ms }) => ms)) / 1000;
  };
  const longestMs = () => Math.max(...reads.map((each) => each.longestMs));
  return { world, send, serve, busyShare, longestMs };
};

const assertBetween = (value, least, most) =>
  assert.ok(value >= least && value <= most, `${value}`);

/** Reads all partitions at once, and rests as it is told. Returns the rows of each page so far. */
const backUp = ({ world, send }) => {
  const pages = [];
  const read = (partition, after) =>
    send({ type: 'admin', command: 'backup.page', args: { partition, after } }, ({ result }) => {
      pages.push(result.records);
      const restMs = world.hosts[0].clock.pausedForMs + result.restMs;
      if (result.next) world.clock.schedule(() => read(partition, result.next), restMs);
    });
  for (const partition of [0, 1, 2, 3]) read(partition);
  return pages;
};

stories('a backup takes half of the time in short steps, and whole pages of cached rows', () => {
  const c = coldCluster();
  const pages = backUp(c);
  c.serve(200);
  assertBetween(c.busyShare(), 0.4, 0.52);
  c.serve(10_000);
  assertBetween(c.longestMs(), 10, 30);
  assert.equal(
    pages.reduce((sum, rows) => sum + rows),
    ROWS,
  );
  c.world.hosts[0].disk.faults.readMs = undefined;
  const cached = backUp(c);
  c.serve(5000);
  assert.equal(cached.length, 4);
});

stories('a join takes at most half of the time of its sources, in short steps', () => {
  const { world, serve, busyShare, longestMs } = coldCluster();
  world.hosts[0].node.changeMembership({ type: 'join', node: 'n4', zone: 'default', weight: 1 });
  serve(200);
  assertBetween(busyShare(), 0.35, 0.52);
  assertBetween(longestMs(), 10, 60);
});

stories('missing copies take all of it, in longer steps', () => {
  const { world, serve, busyShare, longestMs } = coldCluster();
  const wiped = world.hosts[2];
  world.crash(wiped);
  wiped.disk.wipe();
  world.start(wiped);
  for (let ms = 0; ms < 10_000 && wiped.node.status().streams.bytes === 0; ms += 50) serve(50);
  // The streams of the partitions begin one after the other.
  serve(300);
  assertBetween(busyShare(), 0.8, 1.2);
  assertBetween(longestMs(), 50, 250);
});

stories('the scrub and a scan read in short steps', () => {
  const { world, send, serve, longestMs } = coldCluster();
  let reply;
  send({ type: 'scan', partition: 0, limit: 200 }, (given) => (reply = given));
  serve(3000);
  assert.ok(reply.keys.length > 0);
  world.clock.advance(60_000);
  assert.ok(world.hosts[0].node.status().scrub.rows > 50);
  assertBetween(longestMs(), 10, 40);
});

stories.run();
