/** What the status says about overload, disk space and old hints. */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { verdictOf } from '../../src/inspector/data/verdict.ts';
import { obstaclesAmong } from '../../src/node/clients/admin/safety.ts';
import { suite } from '../suite.ts';
import { cluster } from './cluster.ts';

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

stories.run();
