/** The tour in a real Chromium, when it is left early or a node was started by hand. */
import * as assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { launchChromium } from '../../bench/support/chromium.ts';
import { holderOfDataDirectory } from '../../src/adapters/data-lock.ts';
import { eventually } from '../eventually.ts';
import { startLocalCluster } from '../live/by-hand.ts';
import { DEADLINE_MS } from '../live/lone-node.ts';
import { suite } from '../suite.ts';

const tour = suite('the tour');
let cluster: Awaited<ReturnType<typeof startLocalCluster>>;
let browser: Browser;
let page: Page;

tour.before(async () => {
  cluster = await startLocalCluster();
  browser = await launchChromium();
  page = await browser.newPage({ viewport: { width: 1280, height: 860 } });
  page.setDefaultTimeout(3 * DEADLINE_MS);
  await page.goto(cluster.nodes[0]!.inspector);
});

tour.after(async () => {
  await browser?.close();
  await cluster?.[Symbol.asyncDispose]();
});

const button = (name: string) => page.locator('.tour').getByRole('button', { name, exact: true });

const stepEnds = async (): Promise<void> => {
  const card = await page.waitForSelector('.tour:not([data-phase=doing])');
  assert.equal(await card.getAttribute('data-phase'), 'ready', await card.innerText());
};

/** Plays the first step of a scene, counted from 1. */
const begin = async (scene: number): Promise<void> => {
  for (const { id } of cluster.nodes) await page.waitForSelector(`[data-chip=${id}]:not(.silent)`);
  if ((await page.locator('.tour').count()) === 0) await page.keyboard.press('t');
  await page.click(`.tour [data-scene="${scene - 1}"]`);
  await page.waitForSelector('[data-step-of="0"]');
  await stepEnds();
};

tour('a link is healed when its scene is left, in any way', async () => {
  const cuts = async () => {
    const views = await Promise.all([1, 2].map((index) => cluster.faultsAt(index)));
    return views.flatMap(({ cutTo }) => cutTo).length;
  };
  for (const leave of [
    () => button('scenes').click(),
    () => page.keyboard.press('Escape'),
    () => page.reload(),
  ]) {
    await begin(3);
    assert.equal(await cuts(), 1);
    await leave();
    await eventually(`${leave} heals the link`, async () => (await cuts()) === 0);
  }
});

tour('a node that joined for a scene leaves with it', async () => {
  await begin(5);
  await button('end the tour').click();
  await page.waitForSelector('[data-chip=n4]', { state: 'detached' });
  await eventually(
    'its process has ended',
    () => holderOfDataDirectory(join(cluster.data, 'n4')) === undefined,
  );
  await cluster.untilProcess('n4', 'left');
});

tour('a killed node is started when its scene is left', async () => {
  await begin(2);
  await cluster.untilProcess('n3', 'dead');
  await button('end the tour').click();
  await cluster.untilProcess('n3', 'running');
});

tour('the scenes play around a node that was started by hand, and spare it', async () => {
  await cluster[Symbol.asyncDispose]();
  cluster = await startLocalCluster();
  const marker = join(cluster.data, 'n3', 'marker');
  writeFileSync(marker, '');
  const n3 = await cluster.restartByHand();
  await page.goto(cluster.nodes[0]!.inspector);
  await page.click('[data-view-button=faults]');
  const row = page.locator('[data-process=n3][data-state=external]');
  assert.ok(await row.getByRole('button', { name: 'wipe' }).isDisabled());
  for (const scene of [1, 2, 3, 4]) {
    await begin(scene);
    for (let step = 1; (await button('next').count()) > 0; step++) {
      await button('next').click();
      await page.waitForSelector(`[data-step-of="${step}"]`);
      await stepEnds();
    }
    await button('scenes').click();
  }
  assert.ok(existsSync(marker));
  assert.equal(n3.exitCode, null);
});

tour.run();
