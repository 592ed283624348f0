/**
 * Runs the test files that the runner sends, one after another, so that they share loaded and
 * optimized code. It accepts another file only once the last has passed and left nothing behind.
 * Otherwise it ends or hangs as a process of that file alone would.
 */
import { once } from 'node:events';
import { basename } from 'node:path';
import { run } from 'uvu/run';
import { watchSharedState } from './shared-state.ts';

const readyMark = process.argv[2]!;

// uvu reads this as it loads, and would otherwise start each suite by a timer.
globalThis.UVU_DEFER = 1;
const { unfinished } = await import('../suite.ts');

const runFile = async ({ file }: { readonly file?: string }): Promise<void> => {
  if (file === undefined) return;
  const changes = await watchSharedState(file);
  globalThis.UVU_QUEUE.length = 0;
  process.emit('testFile');
  await run([{ name: basename(file), file }]);
  // A late error or an open handle belongs to this file, so its timers must have run out.
  await once(process, 'beforeExit');
  for (const name of changes()) {
    console.error(`the file did not restore ${name}`);
    process.exitCode = 1;
  }
  if (process.exitCode || unfinished.size > 0) return;
  process.once('message', runFile);
  for (const stream of [process.stdout, process.stderr]) stream.write(readyMark);
};

process.once('message', runFile);
