/** Two real nodes keep their link beside a second address, and beside a twin (RULES D1, D4). */
import * as assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { createConnection, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { eventually } from '../eventually.ts';
import { launch } from '../launch.ts';
import { connect } from '../nodes.ts';
import { suite } from '../suite.ts';

const oneLink = suite('one link between real nodes');

/** Forwards to `port`, and holds the hello of each direction, which follows the HTTP upgrade. */
const proxyTo = async (port, thereMs, backMs) => {
  const open = new Set();
  const forward = (from, to, heldMs) => {
    let chunks = 0;
    from.on('error', () => undefined).on('close', () => to.destroy());
    from.on('data', (chunk) => {
      if (++chunks === 2) {
        to.cork();
        setTimeout(() => to.uncork(), heldMs);
      }
      to.write(chunk);
    });
  };
  const server = createServer({ noDelay: true }, (dialler) => {
    const acceptor = createConnection({ port, host: '127.0.0.1', noDelay: true });
    open.add(dialler.on('close', () => open.delete(dialler)));
    forward(dialler, acceptor, thereMs);
    forward(acceptor, dialler, backMs);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `ws://127.0.0.1:${server.address().port}`;
  return { url, open, [Symbol.dispose]: () => server.close() };
};

const processes = () => {
  const dir = mkdtempSync(join(tmpdir(), 'coterie-one-link-'));
  const all = [];
  const start = (id, data, port, ...flags) => {
    const place = ['--data', join(dir, data), '--listen', `127.0.0.1:${port}`];
    all.push(
      launch(['start', '--id', id, '--bootstrap', 'n1,n2', ...place, ...flags], { settings: {} }),
    );
    return all.at(-1);
  };
  const end = async () => {
    await Promise.all(all.map((each) => each.end('SIGKILL')));
    rmSync(dir, { recursive: true, force: true });
  };
  return { dir, start, [Symbol.asyncDispose]: end };
};

/** Writes to both nodes through the one at `port`, at least once, until `isDone`. */
const writeUntil = async (port, isDone = () => true) => {
  await using db = connect(`ws://127.0.0.1:${port}`);
  await eventually(String(isDone), async () => {
    const wasDone = isDone();
    await db.put(crypto.randomUUID(), 'v', { w: 2, strict: true });
    return wasDone;
  });
};

const logs = (node, text) => eventually(node.log, () => node.log().includes(text));

oneLink('both keep the same of two connections whose hellos cross', async () => {
  const [port1, port2] = await freePorts(2);
  using seed = await proxyTo(port2, 0, 600);
  using advertised = await proxyTo(port2, 300, 0);
  await using nodes = processes();
  nodes.start('n2', 'n2', port2, '--advertise', advertised.url);
  const first = nodes.start('n1', 'n1', port1, '--seed', seed.url);
  await logs(first, 'peer.linked');
  await writeUntil(port1);
  await first.end();
  const n1 = nodes.start('n1', 'n1', port1, '--seed', seed.url);
  await logs(n1, 'peer.linked');
  const connections = () => seed.open.size + advertised.open.size;
  await eventually('both addresses are dialled', () => connections() === 2);
  await eventually('one connection is closed', () => connections() < 2);
  await writeUntil(port1);
  assert.doesNotMatch(n1.log(), /peer\.unlinked/);
});

oneLink('a copy that is started beside its original exits, and says why', async () => {
  const [port1, port2, twinPort] = await freePorts(3);
  const seed = ['--seed', `ws://127.0.0.1:${port2}`];
  await using nodes = processes();
  const n2 = nodes.start('n2', 'n2', port2);
  const first = nodes.start('n1', 'n1', port1, ...seed);
  await logs(first, 'peer.linked');
  await first.end();
  cpSync(join(nodes.dir, 'n1'), join(nodes.dir, 'twin'), { recursive: true });
  const n1 = nodes.start('n1', 'n1', port1, ...seed);
  await logs(n1, 'peer.linked');
  const twin = nodes.start('n1', 'twin', twinPort, ...seed);
  await writeUntil(port2, () => twin.child.exitCode !== null || n1.log().includes('peer.unlinked'));
  assert.doesNotMatch(n1.log(), /peer\.unlinked/);
  assert.equal((await twin.exited)[0], 3);
  assert.match(twin.log(), /the node stopped: another process already runs as n1: n2 has known it/);
  await logs(n2, 'peer.twin');
});

oneLink.run();
