/** What the status says about overload, disk space and old hints. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { verdictOf } from '../../src/inspector/data/verdict.ts';
import { obstaclesAmong } from '../../src/node/clients/admin/safety.ts';
import { World } from '../../src/sim/world/world.ts';
import { suite } from '../suite.ts';
import { cluster, clusterOf, until } from './cluster.ts';

const stories = suite('the notes of the status');

const GiB = 2 ** 30;
const statusesOf = ({ hosts }) => hosts.map(({ node }) => node.status());
const verdictOn = (world) => verdictOf(world.hosts[0].node.status(), statusesOf(world));

stories('sustained overload is noted, a burst is not, and neither holds up a restart', () => {
  const { world } = cluster(3, 1, { coordinatorsMax: 8 });
  const flood = (seconds) => {
    for (let at = 0; at < 2 * seconds; at++) {
      const get = { type: 'get', key: keyOfText(`k${at}`), strict: false, timeoutMs: 1000 };
      for (let copy = 0; copy < 30; copy++) world.ask(world.hosts[0], get, () => {});
      world.clock.advance(500);
    }
  };
  flood(3);
  world.clock.advance(15_000);
  assert.equal(verdictOn(world).headline, '3 of 3 up, nothing to do');
  flood(8);
  assert.match(
    verdictOn(world).findings.join(),
    /^n1 has been overloaded .* rejected.*coterie clients/,
  );
  assert.deepEqual(obstaclesAmong(statusesOf(world)), []);
});

stories(
  'low disk space is noted unless the volume is mostly empty, and full disks are an outage',
  () => {
    const { world, putOf } = cluster();
    world.clock.advance(5000);
    const findingsWith = (freeBytes, totalBytes) => {
      Object.assign(world.hosts[1].disk.faults, { freeBytes, totalBytes });
      return verdictOn(world).findings.map((finding) => finding.split('. ')[0]);
    };
    assert.deepEqual(findingsWith(0.9 * GiB, GiB), []);
    assert.deepEqual(findingsWith(3 * GiB, 100 * GiB), []);
    assert.match(findingsWith(GiB, 100 * GiB).join(), /^the disk of n2 has 1\S* GiB free$/);
    assert.deepEqual(obstaclesAmong(statusesOf(world)), []);
    assert.equal(verdictOn(world).acceptsWrites, true);
    for (const { disk } of world.hosts) disk.faults.freeBytes = 2 ** 25;
    world.ask(world.hosts[0], putOf(0, 'last'), () => {});
    world.clock.advance(2000);
    assert.equal(verdictOn(world).headline, '3 of 3 up, n1 accepts no writes, 3 issues');
  },
);

stories('old hints are noted if their node is up', () => {
  const { world, putOf } = cluster();
  world.hosts[2].disk.faults.freeBytes = 2 ** 25;
  for (const value of ['fills the disk', 'is hinted']) {
    world.ask(world.hosts[0], putOf(0, value), () => {});
    world.clock.advance(6000);
  }
  const isNoted = () =>
    verdictOn(world).findings.some((it) => it.startsWith('n3 is up, but has not'));
  assert.equal(isNoted(), false);
  for (const { clock } of world.hosts) clock.pause(1_800_000);
  world.clock.advance(1_810_000);
  assert.equal(isNoted(), true);
});

const rebuildNoteOf = ({ node }) => node.status().notesByCode.rebuilding?.[0];

/** Counts how many of 40 gets fail. They may degrade, as those of a client do by default. */
const failedGetsAt = (world, host) => {
  let failed = 0;
  for (let at = 0; at < 40; at++) {
    const get = { type: 'get', key: keyOfText(`k${at}`), strict: false, timeoutMs: 1000 };
    world.ask(host, { ...get, degraded: 'one-owner' }, ({ code }) => (failed += code ? 1 : 0));
  }
  world.clock.advance(2000);
  return failed;
};

stories('a founder that dies before the others have compared is said to block reads', () => {
  let blocked = 0;
  for (let seed = 1; seed <= 4; seed++) {
    const world = new World({ seed, nodes: 3, digest: nodeDigest });
    const [first, second, third] = world.hosts;
    for (const host of world.hosts) world.start(host);
    const haveMet = ({ node }) => node.status().notesByCode['cluster-forming'] === undefined;
    until(world, 'the founders have met', () => world.hosts.some(haveMet), 5000, 1);
    world.crash(third);
    world.clock.advance(20_000);
    const notes = () => [first, second].flatMap((host) => rebuildNoteOf(host) ?? []);
    for (const note of notes()) assert.match(note, /Reads of them may fail until n3 is back/);
    if (notes().length > 0 && failedGetsAt(world, first) > 0) blocked += 1;
    world.start(third);
    until(world, 'the notes are gone', () => notes().length === 0);
  }
  assert.ok(blocked > 0);
});

stories('other replicas are said to answer for a wiped node only if a read quorum is up', () => {
  const { world } = clusterOf({ seed: 1, nodes: 4, n: 4 });
  const [first, , third, fourth] = world.hosts;
  for (const host of [first, fourth]) world.crash(host);
  first.disk.wipe();
  world.start(first);
  world.clock.advance(20_000);
  assert.equal(failedGetsAt(world, first), 0);
  assert.match(rebuildNoteOf(first), /Other replicas answer those reads/);
  world.crash(third);
  world.clock.advance(20_000);
  assert.equal(failedGetsAt(world, first), 40);
  assert.match(rebuildNoteOf(first), /Reads of them may fail until n3 and n4 are back/);
});

stories.run();
