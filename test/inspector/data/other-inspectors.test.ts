/** Which nodes the banner links to when the serving node is lost. */
import * as assert from 'node:assert/strict';
import { otherInspectors } from '../../../src/inspector/data/other-inspectors.ts';
import { suite } from '../../suite.ts';

const links = suite('links to other inspectors');

const node = (id, more = {}, heardAtMs = 10_000) => ({
  id,
  heardAtMs,
  gauges: {
    inspector: { url: `http://${id}/inspector`, access: 'loopback', machine: 'a', ...more },
  },
});

const linked = (...others) =>
  otherInspectors(node('n1'), [node('n1'), ...others], 2500).map(({ id }) => id);

links('nodes that were silent before, and those without an address, are left out', () => {
  assert.deepEqual(linked(node('n2', {}, 5000), { ...node('n3'), gauges: {} }, node('n4')), ['n4']);
});

links('a node on another machine is linked only if it listens beyond loopback', () => {
  const [closed, open] = [{ machine: 'b' }, { machine: 'b', access: 'token' }];
  assert.deepEqual(linked(node('n2', closed), node('n3', open)), ['n3']);
});

links('only web addresses become links, and at most three', () => {
  assert.deepEqual(linked(node('n2', { url: 'javascript:void 0' })), []);
  assert.deepEqual(linked(...['n10', 'n4', 'n3', 'n2'].map((id) => node(id))), ['n2', 'n3', 'n4']);
});

links.run();
