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
import { launch } from '../launch.ts';
import { startNode } from '../nodes.ts';
import { suite } from '../suite.ts';

const proxied = suite('the inspector behind a proxy');
const host = '127.0.0.1';
const servers = [];
let node, browser, root;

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
  node = await startNode({ id: 'n1', admin: `${host}:0` });
  root = await startProxy(new URL(node.inspectorUrl).port);
  browser = await launchChromium();
});

proxied.after(async () => {
  await browser.close();
  await node.stop();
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

proxied.run();
