/** Debian's Chromium as tests and benchmarks run it: no window, no calls home. */
import { existsSync } from 'node:fs';
import { chromium } from 'playwright-core';
import type { Browser, BrowserContext } from 'playwright-core';

const OPTIONS = {
  executablePath: '/usr/bin/chromium',
  args: [
    '--headless',
    '--no-sandbox',
    '--disable-gpu',
    '--no-first-run',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
  ],
};

/** The same engine without the browser's own interface, which takes most of a new page's CPU time. */
const HEADLESS_SHELL = '/usr/bin/chromium-headless-shell';

export const launchChromium = (): Promise<Browser> =>
  chromium.launch(
    existsSync(HEADLESS_SHELL) ? { ...OPTIONS, executablePath: HEADLESS_SHELL } : OPTIONS,
  );

/** With a profile of its own in `directory`, as a person's browser has. */
export const launchProfile = (directory: string): Promise<BrowserContext> =>
  chromium.launchPersistentContext(directory, OPTIONS);
