/** When a node may be stopped, judged from the statuses of simulated nodes. */
import * as assert from 'node:assert/strict';
import {
  obstaclesIn,
  whyNoWriterToSpare,
  whyNoneToSpare,
  withFullDisks,
} from '../../../src/cli/admin/status-safety.ts';
import { clusterOf, until } from '../../sim/cluster.ts';
import { suite } from '../../suite.ts';

const safety = suite('whether a node may be stopped');
const strong = [{ prefix: 'k', home: 'default' }];
const statusesIn = ({ hosts }) => hosts.map(({ node }) => node.status());
const obstaclesOf = (statuses) =>
  obstaclesIn(statuses.map((answer) => ({ node: answer.node, answer })));

const safeStatuses = (options) => {
  const { world } = clusterOf({ seed: 1, nodes: 3, ...options });
  until(world, 'safety', () => obstaclesOf(statusesIn(world)).length === 0);
  return statusesIn(world);
};

safety('none can be spared where some request needs every copy', () => {
  const config = { defaultR: 1 };
  for (const [options, why] of [
    [{ nodes: 2, n: 1 }, 'each key has only one replica'],
    [{ nodes: 3, n: 2 }, 'reads need all 2 replicas of a key (R = 2)'],
    [{ nodes: 2, config }, 'writes need all 2 nodes (W = 2)'],
    [{ nodes: 3, n: 2, config, strong }, 'strong keys need both of their 2 acceptors'],
    [{ nodes: 3, n: 2, config }, undefined],
    [{ nodes: 3, sites: ['eu', 'us', 'us'] }, 'there is only one node'],
  ]) {
    assert.equal(whyNoneToSpare(statusesIn(clusterOf({ seed: 1, ...options }).world)[0]), why);
  }
});

safety('each disk can be wiped at the first moment without an obstacle', () => {
  const { world, put, get } = clusterOf({ seed: 1, nodes: 3, strong });
  put(0, 'kept');
  for (const host of world.hosts) {
    world.crash(host);
    host.disk.wipe();
    world.start(host);
    until(world, 'safety', () => obstaclesOf(statusesIn(world)).length === 0);
  }
  assert.deepEqual(get(0).texts, ['kept']);
});

safety('a node with outdated epochs is waited for', () => {
  const [first, ...others] = safeStatuses({ strong });
  const outdated = { ...first, votes: { ...first.votes, digest: 0 } };
  assert.match(obstaclesOf([outdated, ...others]).join(), /do not agree on the acceptors/);
});

safety('a node that is behind is waited for, unless its disk is full', () => {
  const [first, second, third] = safeStatuses();
  const behind = [{ node: 'n3', sources: ['n1'], hasMissedWrites: false, forMs: 1 }];
  const reporting = { ...first, behind };
  assert.deepEqual(obstaclesOf([reporting, second, third]), ['n3 has yet to catch up with n1']);
  const mixed = [reporting, second, { ...third, diskFull: true }];
  assert.deepEqual([obstaclesOf(mixed), withFullDisks(mixed)], [[], ['n3']]);
});

safety('full disks count against the write quorum and the majority of their own site', () => {
  const sites = ['eu', 'eu', 'eu', 'us', 'us', 'us'];
  for (const [options, full, why] of [
    [{}, [], /^$/],
    [{}, ['n3'], /^writes would fail, because the disk of n3 is full/],
    [{ config: { defaultW: 1 } }, ['n3'], /^$/],
    [{ nodes: 4 }, ['n3'], /^$/],
    [{ nodes: 4 }, ['n3', 'n4'], /^writes would fail, because the disks of n3.* n4 are full/],
    [{ nodes: 4, strong }, ['n3'], /^writes of strong keys would fail/],
    [{ nodes: 6, sites }, ['n6'], /^$/],
  ]) {
    const [status] = statusesIn(clusterOf({ seed: 1, nodes: 3, ...options }).world);
    assert.match(whyNoWriterToSpare(status, full) ?? '', why);
  }
});

safety.run();
