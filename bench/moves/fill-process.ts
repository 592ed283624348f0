/** Fills data directories with the code of the build that will run on them, and so with its LMDB. */
import type { fill } from '../scale/fill.ts';
import { answerQuestions } from '../support/worker.ts';

export type Filling = {
  /** The URL of a build's `bench/scale/fill.ts`. */
  readonly module: string;
  readonly args: Parameters<typeof fill>;
};

answerQuestions<Filling, void>(async ({ module, args }) => {
  const build = (await import(module)) as { readonly fill: typeof fill };
  await build.fill(...args);
});
