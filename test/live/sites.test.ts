/** Sites on real nodes: their settings, clients that change sites, and the operator's commands. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { eventually } from '../eventually.ts';
import { connect, startNode } from '../nodes.ts';
import { isSettled } from '../release/build.ts';
import { suite } from '../suite.ts';
import { cli } from './harness.ts';

const sites = suite('sites on live nodes');

/** Runs `body` with a way to start the nodes a to d in this process, and stops them after it. */
const withNodes = async (body) => {
  const dir = mkdtempSync(join(tmpdir(), 'coterie-sites-'));
  const ports = await freePorts(4);
  const url = Object.fromEntries(
    ['a', 'b', 'c', 'd'].map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]),
  );
  const nodes = {};
  const log = [];
  const start = async (id, options) => {
    const logTo = { write: (line) => log.push(JSON.parse(line)) };
    const usual = { id, dataDir: join(dir, id), listen: url[id].slice(5), partitions: 4, logTo };
    nodes[id] = await startNode({ ...usual, ...options });
  };
  const run = async (id, line, code = 0) => {
    const result = await cli(line.split(' '), url[id]);
    assert.equal(result.code, code, `${line}: ${result.stderr}`);
    return result.stdout + result.stderr;
  };
  try {
    await body({ dir, url, nodes, log, start, run });
  } finally {
    await Promise.all(Object.values(nodes).map((node) => node.stop()));
    rmSync(dir, { recursive: true, force: true });
  }
};

sites('a node keeps the site that it was founded in, and says which setting disagrees', () =>
  withNodes(async ({ nodes, log, start }) => {
    for (const [options, message] of [
      [{ site: 'e/u' }, /site: expected the name of a site/],
      [{ bootstrap: 'e:u/a' }, /The name of a site must be 1 to 32/],
      [{ site: 'eu', bootstrap: 'us/a,eu/b' }, /--bootstrap puts a in the site us/],
      [{ site: 'eu', bootstrap: 'a' }, /--bootstrap puts a in the site default/],
      [{ bootstrap: 'eu/a,b,us/c' }, /names sites, but none for b/],
      [
        { bootstrap: 'eu/a,EU/b' },
        /the sites eu and EU, which differ only in case\. Use one spelling/,
      ],
      [{ siteN: { eu: 17 } }, /siteN: expected a list such as eu=3,us=2/],
      [{ siteN: 'eu=1,eu=2' }, /each site once/],
      [{ site: 'eu', siteN: { us: 2 } }, /names the site us, but the founders are in eu/],
    ]) {
      await assert.rejects(start('a', options), { name: 'RangeError', message });
    }
    await start('a', { site: 'eu', siteN: { eu: 1 } });
    assert.deepEqual([nodes.a.status().site, nodes.a.status().n], ['eu', 1]);
    await nodes.a.stop();
    await assert.rejects(start('a', { site: 'us' }), /belongs to the site eu, not to us/);
    await assert.rejects(
      start('a', { bootstrap: 'us/a' }),
      /founders are eu\/a, but --bootstrap lists us\/a/,
    );
    await start('a', { n: 3, siteN: 'eu = 2' });
    const warnings = log.filter(({ event }) => event === 'cluster.settled').map(({ why }) => why);
    assert.deepEqual(warnings, ['cannot be changed this way. Use coterie node set-n 2 --site eu']);
  }),
);

sites('a client keeps to its site, asks all if told to, and moves when its site is lost', () =>
  withNodes(async ({ url, nodes, start, run }) => {
    const founding = { bootstrap: 'eu/a,eu/b,us/c,us/d', n: 2, siteN: { us: 1 } };
    for (const id of Object.keys(url)) await start(id, { ...founding, seeds: [url.a, url.c] });
    await eventually('the founding', () =>
      Object.values(nodes).every((node) => isSettled(node.status())),
    );
    await using db = connect([url.c, url.a, url.b]);
    const moves = [];
    db.on((event) => event.type === 'site-changed' && moves.push(event));
    assert.match((await db.put('near', '1')).acks.join(), /^[cd]$/);
    assert.match((await db.put('far', '2', { scope: 'all' })).acks.toSorted().join(), /^a,b,[cd]$/);
    const { n, nodes: told } = await db.ring();
    assert.deepEqual([n, told.map(({ id }) => id), moves], [1, ['c', 'd'], []]);
    const explained = await run('a', 'explain far');
    assert.equal(explained.match(/^(eu|us) +[a-d] +owner/gm).length, 3);

    await Promise.all([nodes.c.stop(), nodes.d.stop()]);
    assert.equal((await db.get('far')).text(), '2');
    assert.deepEqual(moves, [{ type: 'site-changed', site: 'eu', from: 'us' }]);
    assert.match(await run('a', 'get far --scope all', 3), /QUORUM_NOT_MET.*got none in us/);
    assert.match(await run('a', 'site remove us --yes'), /the site us is removed/);
    assert.equal((await db.get('far', { scope: 'all' })).text(), '2');
  }),
);

sites('status --wait ends only when the other site has a restore', () =>
  withNodes(async ({ dir, url, nodes, start, run }) => {
    const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
    await start('a', { dataDir: join(dir, 'lost') });
    for (const key of keys) await nodes.a.client().put(key, 'v');
    await run('a', `backup ${dir}/backup`);
    await nodes.a.stop();
    const config = { siteExchangeIntervalMs: 3_600_000 };
    const founding = { bootstrap: 'eu/a,us/b,us/c,us/d', siteN: { eu: 1 }, config };
    for (const id of Object.keys(url)) await start(id, { ...founding, seeds: [url.a, url.b] });
    await run('b', 'status --wait 1m');
    await run('a', `restore ${dir}/backup`);
    const verdict = JSON.parse(await run('b', 'status --wait 1m --json'));
    for (const key of keys) assert.equal((await nodes.b.client().get(key)).text(), 'v', key);
    assert.deepEqual(verdict.notCompared, []);
  }),
);

sites('an operator adds a site, backs it up, and lets the first one leave', () =>
  withNodes(async ({ dir, url, nodes, start, run }) => {
    await start('a', { site: 'eu', n: 1 });
    await nodes.a.client().put('k', 'v');
    await start('b', { site: 'us', seeds: [url.a], admin: '127.0.0.1:0' });
    await start('c', { site: 'us', seeds: [url.a] });
    const plan = () =>
      nodes.a.client().admin('membership.plan', { type: 'add-site', site: 'us', nodes: 'b,c' });
    await eventually('they are seen', async () => !/not been seen/.test((await plan()).warnings));
    assert.match(await run('a', 'site add asia b --yes', 2), /started with --site us, not asia/);
    const shown = await run('a', 'plan site add us b --n 2');
    assert.match(shown, /^the site us gets 1 copy of all 4 partitions/);
    assert.match(shown, /^us +b +default +1 +0 +4 +4 +0$/m);

    await nodes.b.client().admin('transfers.pause');
    await run('a', `site add us b --n 2 --plan ${/^plan (\w+)/m.exec(shown)[1]}`);
    assert.match(await run('a', 'transfers'), /^4 partitions are moving in the site us/);
    assert.match(await run('b', `backup ${dir}/early`, 3), /the site us is still being filled/);
    const ready = await fetch(new URL('/readyz', nodes.b.inspectorUrl));
    assert.match(`${ready.status} ${await ready.text()}`, /^503 .* still being filled/);
    await using early = connect([url.b, url.a]);
    assert.equal((await early.get('k')).node, 'a');
    await nodes.b.client().admin('transfers.resume');
    assert.match(await run('a', 'node join c --yes'), /^in us, 4 of 4 partitions move/);
    await run('a', 'transfers --watch');

    assert.match(await run('b', `backup ${dir}/us`), /1 records.*\nread from the site us/);
    const manifest = JSON.parse(readFileSync(join(dir, 'us/manifest.json'), 'utf8'));
    assert.deepEqual([manifest.n, manifest.nodes.toSorted()], [2, ['b', 'c']]);
    assert.match(await run('a', `restore ${dir}/us --yes`), /1 records merged into the site eu/);

    await run('a', 'site leave eu --yes');
    assert.match((await early.get('k')).node, /[bc]/);
    await eventually('a has left', () => nodes.a.status().notes.join().includes('has left'));
  }),
);

sites.run();
