/**
 * One side of the comparison, as a child process: today's driver on the source in the directory that
 * its argument names. That source includes the simulator, which knows the ports of its own nodes.
 */
import { registerHooks } from 'node:module';
import { pathToFileURL } from 'node:url';

const OURS = new URL('../../../', import.meta.url).href;
const THEIRS = pathToFileURL(`${process.argv[2]}/`).href;

registerHooks({
  resolve: (specifier, context, next) => {
    const url = specifier.startsWith('.') ? new URL(specifier, context.parentURL).href : '';
    const isSource = url.startsWith(`${OURS}src/`) || url.startsWith(`${OURS}actors/`);
    return next(isSource ? THEIRS + url.slice(OURS.length) : specifier, context);
  },
});

const loaded = Promise.all([import('./driver.ts'), import('./situations.ts')]);

process.on('message', async ({ situation, seed, kinds }) => {
  const [{ runSituation }, { SITUATIONS }] = await loaded;
  process.send(await runSituation(SITUATIONS[situation], seed, new RegExp(kinds)));
});
