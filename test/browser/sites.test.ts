/** Two sites of `coterie cluster`, as an operator sees them in a real Chromium and in the command. */
import * as assert from 'node:assert/strict';
import type { Browser, Page } from 'playwright-core';
import { launchChromium } from '../../bench/support/chromium.ts';
import { eventually } from '../eventually.ts';
import { startLocalCluster } from '../live/by-hand.ts';
import { cli } from '../live/harness.ts';
import { DEADLINE_MS } from '../live/lone-node.ts';
import { suite } from '../suite.ts';

const sites = suite('two sites');
let cluster: Awaited<ReturnType<typeof startLocalCluster>>;
let browser: Browser;
let page: Page;
const complaints: string[] = [];

sites.before(async () => {
  cluster = await startLocalCluster(['--sites', 'eu=2,us=2', '--site-delay', '60ms']);
  browser = await launchChromium();
  page = await browser.newPage({ viewport: { width: 1280, height: 860 } });
  page.setDefaultTimeout(3 * DEADLINE_MS);
  page.on('pageerror', (error) => complaints.push(error.message));
  await page.goto(cluster.nodes[0]!.inspector);
  for (const { id } of cluster.nodes) await page.waitForSelector(`[data-chip=${id}]:not(.silent)`);
});

sites.after(async () => {
  await browser?.close();
  await cluster?.[Symbol.asyncDispose]();
  assert.deepEqual(complaints, []);
});

const view = (name: string) => page.click(`[data-view-button=${name}]`);
const step = (text: string) => page.locator('[data-panel=story] .step', { hasText: text });

const put = async (key: string, scope: string): Promise<void> => {
  await view('faults');
  const form = page.locator('[data-panel=write]');
  await form.getByLabel('key').fill(key);
  await form.getByLabel('scope').selectOption(scope);
  await form.getByRole('button', { name: 'put', exact: true }).click();
  await view('requests');
  await page.locator('[data-cause]', { hasText: key }).filter({ hasText: 'applied' }).click();
};

const replication = async () => {
  const { stdout } = await cli(['status', '--json'], cluster.nodes[0]!.url);
  return JSON.parse(stdout).replication;
};

sites('the ring of each site is drawn, with the figures of both directions', async () => {
  assert.deepEqual(
    cluster.nodes.map(({ site }) => site),
    ['eu', 'eu', 'us', 'us'],
  );
  for (const pair of ['eu us', 'us eu']) {
    await page.waitForSelector(`[data-pair="${pair}"][data-state=known]:has-text("B")`);
  }
  assert.match(await page.locator('.legend').innerText(), /n1[^]*n2/);
  await page.getByRole('button', { name: 'us', exact: true }).click();
  await page.waitForSelector('.legend:has-text("n3"):has-text("n4"):not(:has-text("n1"))');
  assert.equal(await page.locator('td.mono.disputed').count(), 0);
});

sites("the page's own feed does not count as replication, and a normal lag is named", async () => {
  await using watcher = await browser.newPage();
  let fedBytes = 0;
  const sent = [];
  watcher.on('websocket', (socket) =>
    socket.on('framereceived', ({ payload }) => {
      const { node, tell } = JSON.parse(String(payload));
      if (node !== 'n3' || tell?.type !== 'gauges') return;
      sent.push(tell.gauges.status.siteLinks[0].sentBytes);
      fedBytes += payload.length;
    }),
  );
  await watcher.goto(cluster.nodes[0]!.inspector);
  // Some reports coincide with a comparison of the sites, but the feed would be in all of them.
  await eventually(
    () => `${sent.join()} beside ${fedBytes} bytes for the page`,
    () => sent.length > 3 && sent.at(-1) - sent.at(-2) < fedBytes / sent.length / 4,
  );
  assert.match(await page.locator('[data-panel=sites]').innerText(), /up to 15 s is normal/);
});

sites('a put shows its relay, and how that is passed on', async () => {
  await put('relayed', 'site');
  await step('relay').and(page.locator('.known')).waitFor();
  // One write stays in the first site, and the other is passed on in the second.
  await step('write').and(page.locator('.is-arrow.known')).nth(1).waitFor();
});

sites('a put for all sites is answered after the other site, by its own machine', async () => {
  await put('everywhere', 'all');
  await step('site.answer').and(page.locator('.known')).waitFor();
  const reply = page.locator('[data-panel=story] .step.is-reply-arrow', { hasText: /applied$/ });
  await reply.click();
  await page.waitForSelector('.chart[data-machine=all-sites]');
  const answeredMs = Number(await reply.locator('.time').textContent());
  assert.ok(answeredMs >= 115, `${answeredMs} ms are less than the way there and back`);
  const row = page.locator('[data-cause]', { hasText: 'everywhere' });
  assert.match(await row.innerText(), /^put\t/);
  const story = await cli(
    ['story', (await row.getAttribute('data-cause'))!],
    cluster.nodes[0]!.url,
  );
  assert.match(story.stdout, /started put[^]*started all-sites[^]*a site reached its quorum/);
});

sites('a site is cut off and healed, and then has what it missed', async () => {
  await view('ring');
  const row = page.locator('[data-site=us]');
  await row.getByRole('button', { name: 'cut off' }).click();
  await row.filter({ hasText: 'unreachable' }).waitFor();
  await page.waitForSelector('[data-pair="eu us"][data-state=unreachable]');
  assert.deepEqual(
    (await replication()).map(({ state }) => state),
    ['unreachable', 'known'],
  );
  const [eu, , us] = cluster.nodes.map(({ url }) => url);
  assert.equal((await cli(['put', 'missed', 'v'], eu)).code, 0);
  assert.equal((await cli(['get', 'missed'], us)).code, 1);
  await view('faults');
  await page.waitForSelector('[data-link-of="n1 n3"].cut');
  const cut = page.locator('[data-link-of].cut');
  assert.deepEqual(await cut.evaluateAll((all) => all.map(({ dataset }) => dataset.linkOf)), [
    'n1 n3',
    'n1 n4',
    'n2 n3',
    'n2 n4',
  ]);
  await row.getByRole('button', { name: 'heal' }).click();
  await cut.first().waitFor({ state: 'detached' });
  await page.waitForSelector('[data-pair="eu us"][data-state=known]');
  await eventually('it has crossed', async () => (await cli(['get', 'missed'], us)).code === 0);
  for (const { state, sentBytes } of await replication())
    assert.ok(state === 'known' && sentBytes > 0);
});

sites.run();
