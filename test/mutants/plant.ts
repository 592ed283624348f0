/**
 * Preloaded with `--import`, this makes the changes in MUTANT_CHANGES as Node loads the files, so
 * `dist` stays as it is. Node loads it a second time, in the thread of its loader hooks.
 */
import { register } from 'node:module';
import type { LoadHook, ResolveHook } from 'node:module';
import { isMainThread } from 'node:worker_threads';
import { builtUrlOf, changed } from './mutant.ts';
import type { Change } from './mutant.ts';

const changes = JSON.parse(process.env['MUTANT_CHANGES']!) as readonly Change[];

if (isMainThread) register(import.meta.url);

/** The bundle lacks the changes, so the command runs from its compiled files. */
export const resolve: ResolveHook = (specifier, context, next) => {
  const isCommand = specifier === builtUrlOf('src/bundle/command');
  return next(isCommand ? builtUrlOf('src/cli/command') : specifier, context);
};

export const load: LoadHook = async (url, context, next) => {
  const loaded = await next(url, context);
  const own = changes.filter(([file]) => builtUrlOf(file) === url);
  return own.length === 0
    ? loaded
    : { ...loaded, source: own.reduce(changed, String(loaded.source)) };
};
