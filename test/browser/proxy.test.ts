/** The inspector behind a reverse proxy that serves the admin port under `/ops/`. */
import * as assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { WebSocketServer } from 'ws';
import { launchChromium } from '../../bench/support/chromium.ts';
import { openAdminListener } from '../../src/adapters/admin-listener.ts';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { tokenHash } from '../../src/node/clients/client-api/client-access.ts';
import { launch } from '../launch.ts';
import { connect as connectClient, startCluster, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';

const proxied = suite('the inspector behind a proxy');
const host = '127.0.0.1';
const servers = [];
let directory, options, nodes, browser, root;

const inner = (url) => (url.startsWith('/ops/') ? url.slice('/ops'.length) : '/outside');

/** Returns the address under which it serves `port`. */
const startProxy = async (port) => {
  const server = createServer(({ url, headers }, response) => {
    const pass = (reply) => reply.pipe(response.writeHead(reply.statusCode, reply.headers));
    request({ host, port, path: inner(url), headers }, pass)
      .on('error', () => response.destroy())
      .end();
  });
  server.on('upgrade', ({ url, headers }, socket) => {
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    const upstream = connect(port, host);
    upstream.write(`GET ${inner(url)} HTTP/1.1\r\n${lines.join('')}\r\n`);
    pipeline(socket, upstream, socket, () => undefined);
  });
  servers.push(server);
  await once(server.listen(0, host), 'listening');
  return `http://${host}:${server.address().port}/ops/`;
};

proxied.before(async () => {
  directory = mkdtempSync(join(tmpdir(), 'coterie-proxy-'));
  const tokensFile = join(directory, 'tokens.json');
  const tokens = Object.entries({ ops: ['admin'], app: ['read', 'write'] }).map(
    ([name, roles]) => ({ name, roles, hash: tokenHash(nodeDigest, `token of ${name}`) }),
  );
  writeFileSync(tokensFile, JSON.stringify({ tokens }));
  const shared = { partitions: 16, admin: `${host}:0`, showValues: true, faults: 'allowed' };
  options = (id) => ({ ...shared, dataDir: join(directory, id), security: { tokensFile } });
  ({ nodes } = await startCluster(3, options));
  root = await startProxy(new URL(nodes[0].inspectorUrl).port);
  browser = await launchChromium();
});

proxied.after(async () => {
  await browser.close();
  await Promise.all(nodes.map((node) => node.stop()));
  rmSync(directory, { recursive: true, force: true });
  for (const server of servers) server.close(() => undefined);
});

proxied('each address of the page loads it, and asks for nothing outside the path', async () => {
  await using page = await browser.newPage();
  const outside = [];
  page.on('request', (asked) => asked.url().startsWith(root) || outside.push(asked.url()));
  for (const path of ['', 'inspector/', 'inspector/index.html']) {
    assert.equal((await page.goto(root + path)).status(), 200);
    await page.waitForSelector('[data-chip=n1]:not(.silent)');
  }
  assert.deepEqual(outside, []);
});

proxied('the cookie of a token and its redirect stay under the path', async () => {
  const route = { access: 'token', serve: () => ({ status: 200, type: 'text/plain', body: 'in' }) };
  const pages = new Map(['/', '/inspector'].map((path) => [path, route]));
  const routes = { pages, sockets: new Map() };
  const listener = await openAdminListener({ host, port: 0, routes, token: 's3cret' });
  servers.push(listener);
  const guarded = await startProxy(listener.port);
  for (const url of [guarded, `${guarded}inspector`]) {
    await using page = await browser.newPage();
    const reply = await page.goto(`${url}?token=s3cret`);
    const [{ path }] = await page.context().cookies();
    assert.deepEqual([reply.status(), page.url(), path], [200, url, '/ops']);
  }
});

proxied('the command that the page suggests makes a token that it accepts', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'coterie-hint-'));
  try {
    const tokensFile = join(cwd, 'tokens.json');
    writeFileSync(tokensFile, '{"tokens":[]}');
    await using guarded = await startNode({ admin: `${host}:0`, security: { tokensFile } });
    await using page = await browser.newPage();
    await page.goto(await startProxy(new URL(guarded.inspectorUrl).port));
    const hint = await page.locator('[data-panel=hot] code').innerText();
    const command = launch(hint.split(' ').slice(1), { cwd, stdout: 'pipe' });
    await page.getByLabel("an admin's token").fill(await command.printed());
    await command.exited;
    guarded.reload();
    await page.keyboard.press('Enter');
    await page.getByText('No recent requests').waitFor();
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
});

proxied("the bridge to Stately's inspector takes an address with a path", async () => {
  const relay = new WebSocketServer({ host, port: 0 });
  servers.push(relay);
  await once(relay, 'listening');
  for (const admin of [root, `${root}inspector#ring`]) {
    const args = ['inspect', '--stately', `${host}:${relay.address().port}`, '--admin', admin];
    const bridge = launch(args, { stdout: 'pipe' });
    assert.match(await bridge.printed().finally(() => bridge.end()), /^Sending the actors/);
  }
});

const signIn = async (page, token) => {
  await page.getByLabel("an admin's token").fill(token);
  await page.keyboard.press('Enter');
};

proxied(
  'an admin signs in, edits a key, and follows it to its owners and its request',
  async () => {
    await using db = connectClient(nodes[2].url, { token: 'token of app' });
    await db.put('cart:hush', 'milk');
    await using page = await browser.newPage();
    const [complaints, frames] = [[], []];
    page.on('pageerror', (error) => complaints.push(error.message));
    page.on('request', (asked) => asked.url().startsWith(root) || complaints.push(asked.url()));
    page.on('websocket', (socket) => {
      if (!socket.url().startsWith(root.replace('http', 'ws'))) complaints.push(socket.url());
      socket.on('framereceived', ({ payload }) => frames.push(payload));
    });
    await page.goto(`${root}#data`);
    await signIn(page, 'token of app');
    await page.getByText("is not an admin's").waitFor();
    for (const { id } of nodes) await page.waitForSelector(`[data-chip=${id}]:not(.silent)`);
    assert.doesNotMatch(frames.join(), /hush/);

    await signIn(page, 'token of ops');
    await page.getByText('cart:hush').click();
    await page.getByRole('button', { name: 'edit' }).click();
    await page.getByLabel('new value').fill('oat milk');
    await page.getByRole('button', { name: 'save' }).click();
    await page.locator('article', { hasText: 'oat milk' }).waitFor();
    await page.locator('.editor').waitFor({ state: 'detached' });
    assert.equal((await db.get('cart:hush', { r: 3 })).text(), 'oat milk');

    await page.getByRole('link', { name: 'owners' }).click();
    await page.reload();
    for (const { id } of nodes) await page.waitForSelector(`[data-replica=${id}]:has-text("oat")`);
    await page.click('[data-view-button=requests]');
    await page
      .locator('[data-cause]', { hasText: /put\s*cart:hush/ })
      .first()
      .click();
    await page.locator('[data-panel=story]', { hasText: 'put coordinator' }).waitFor();
    assert.deepEqual(complaints, []);
  },
);

proxied('a key list that an outage has interrupted is completed afterwards', async () => {
  const keys = Array.from({ length: 20 }, (_, n) => `outage ${n}`);
  await Promise.all(keys.map((key) => nodes[0].client().put(key, 'x', { w: 3 })));
  await using page = await browser.newPage();
  await Promise.all(nodes.splice(1).map((node) => node.stop()));
  await page.goto(`${root}#data?find=outage`);
  await signIn(page, 'token of ops');
  const list = page.locator('[data-panel=search]');
  await list.getByRole('alert').waitFor();
  for (const id of ['n2', 'n3']) {
    nodes.push(await startNode({ id, seeds: [nodes[0].url], ...options(id) }));
  }
  await list.locator('tr:has-text("string")').nth(19).waitFor();
  assert.equal(await list.getByRole('status').innerText(), '20 found');
  assert.equal(await list.getByRole('alert').count(), 0);
});

proxied.run();
