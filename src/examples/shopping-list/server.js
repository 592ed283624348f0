// Starts two nodes and serves the page. The page reads and writes at the nodes, not here.
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startNode } from 'coterie';

const web = createServer().listen(Number(process.env.PORT ?? 0), '127.0.0.1');
await once(web, 'listening');
const origin = `http://127.0.0.1:${web.address().port}`;

const data = mkdtempSync(join(tmpdir(), 'shopping-list-'));
const start = (id, seeds) =>
  startNode({
    id,
    seeds,
    dataDir: join(data, id),
    bootstrap: 'home,shop',
    // Both nodes hold every item, and either answers alone.
    n: 2,
    defaults: ['list:=r:1+w:1'],
    origins: [origin],
    logLevel: 'error',
    // Only for the demonstration: the inspector, and the switch that cuts the network.
    admin: '127.0.0.1:0',
    showValues: true,
    faults: 'allowed',
  });
const home = await start('home', []);
const shop = await start('shop', [home.url]);

const file = (name) => readFileSync(new URL(name, import.meta.url));
const client = file(import.meta.resolve('coterie/browser-bundle'));
const nodes = [home, shop].map(({ id, url, inspectorUrl }) => ({ id, url, inspectorUrl }));
const routes = new Map([
  ['/', ['text/html', file('public/index.html')]],
  ['/style.css', ['text/css', file('public/style.css')]],
  ['/page.js', ['text/javascript', file('public/page.js')]],
  ['/list.js', ['text/javascript', file('public/list.js')]],
  ['/outbox.js', ['text/javascript', file('public/outbox.js')]],
  ['/network.js', ['text/javascript', file('public/network.js')]],
  ['/coterie.js', ['text/javascript', client]],
  ['/nodes.json', ['application/json', JSON.stringify(nodes)]],
]);
web.on('request', (request, response) => {
  const [type, body] = routes.get(request.url.split('?')[0]) ?? [];
  if (body === undefined) response.writeHead(404).end();
  else response.writeHead(200, { 'content-type': `${type}; charset=utf-8` }).end(body);
});

const stop = async () => {
  await Promise.all([home.stop(), shop.stop()]);
  rmSync(data, { recursive: true, force: true });
  process.exit();
};
process.on('SIGINT', stop).on('SIGTERM', stop);

console.log(`Open the shopping list in two tabs:
  ${origin}/?node=home
  ${origin}/?node=shop
Ctrl-C stops the nodes and deletes the list.`);
