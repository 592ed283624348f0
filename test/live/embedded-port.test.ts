/** An embedded node opens a port only if somebody needs one. */
import * as assert from 'node:assert/strict';
import { mkdtempDisposableSync } from 'node:fs';
import { Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import { inspect } from 'node:util';
import { eventually } from '../eventually.ts';
import { connect, startNode as startWithPort } from '../nodes.ts';
import { suite } from '../suite.ts';

const ports = suite('the port of an embedded node');
const startNode = (options) => startWithPort({ listen: undefined, ...options });
const newDir = () => mkdtempDisposableSync(join(tmpdir(), 'coterie-port-'));

ports('a lone node has none, and its url asks for listen', async () => {
  using dir = newDir();
  const listen = mock.method(Server.prototype, 'listen');
  await using node = await startNode({ dataDir: dir.path }).finally(() => listen.mock.restore());
  // The lock of the data directory is a socket without a port.
  const addresses = listen.mock.calls.map((call) => call.this.address());
  assert.deepEqual(
    addresses.filter((it) => it?.port !== undefined),
    [],
  );
  assert.equal(await node.client().increment('visits'), 1);
  assert.throws(() => node.url, { name: 'RangeError', message: /listen/ });
  assert.match(inspect({ ...node }), /inspectorUrl/);
});

ports('each option that implies a peer or a client opens one', async () => {
  for (const options of [
    { listen: '127.0.0.1:0' },
    { advertise: 'ws://127.0.0.1:1' },
    { id: 'n1', bootstrap: 'n1' },
    { dataDir: undefined },
  ]) {
    using dir = newDir();
    await using node = await startNode({ dataDir: dir.path, ...options });
    await using db = connect(node.url, { addresses: 'given' });
    assert.equal(await db.increment('visits'), 1);
  }
});

ports('so does a stored ring with another member', async () => {
  using dir = newDir();
  const start = (id, options) => startNode({ dataDir: join(dir.path, id), ...options });
  const founder = (id, seeds) => start(id, { id, bootstrap: 'n1,n2', partitions: 4, seeds });
  {
    await using first = await founder('n1');
    await using second = await founder('n2', [first.url]);
    await Promise.all([first.ready(), second.ready()]);
  }
  await using first = await start('n1');
  await using second = await start('n2', { seeds: [first.url] });
  await eventually('they meet', () => second.status().nodes.every((it) => it.health === 'healthy'));
});

ports.run();
