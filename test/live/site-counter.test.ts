/** One counter in two sites of real processes, incremented on both sides of a cut. */
import * as assert from 'node:assert/strict';
import { eventually } from '../eventually.ts';
import { connect } from '../nodes.ts';
import { suite } from '../suite.ts';
import { LiveCluster } from './harness.ts';

const counter = suite('a counter in two sites');

const LANES = 8;
const EACH = 25;

counter('the total is exact after a cut between the sites has healed', async () => {
  const flags = ['--bootstrap', 'eu/n1,eu/n2,us/n3,us/n4', '--partitions', '4', '--allow-faults'];
  const cluster = await LiveCluster.start(4, flags);
  const clients = cluster.urls.map((url) => connect(url));
  const [eu, , us] = clients;
  const links = async (type) => {
    for (const [at, db] of clients.entries()) {
      for (const peer of at < 2 ? ['n3', 'n4'] : ['n1', 'n2']) {
        await db.admin('fault.apply', { fault: { type, peer } });
      }
    }
  };
  const count = (db, by) =>
    Array.from({ length: LANES }, async () => {
      for (let i = 0; i < EACH; i++) await db.increment('hits', by);
    });
  const totals = () => Promise.all([eu, us].map((db) => db.counterOf('hits').read()));
  try {
    await eu.increment('hits', 5, { scope: 'all' });
    await links('cut');
    await Promise.all([...count(eu, 1), ...count(us, 1000)]);
    assert.deepEqual(await totals(), [5 + LANES * EACH, 5 + LANES * EACH * 1000]);

    // The sites go on counting while they catch up.
    await Promise.all([links('heal'), ...count(eu, 1), ...count(us, 1000)]);
    const total = 5 + 2 * LANES * EACH * 1001;
    await eventually('the exact total', async () => (await totals()).every((it) => it === total));
    assert.equal(await us.increment('hits', 1, { scope: 'all' }), total + 1);
  } finally {
    await Promise.all(clients.map((db) => db.close('now')));
    await cluster.end();
  }
});

counter.run();
