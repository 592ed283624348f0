/** The garbage collector of a real process with a node's flags; collections are counted, not timed. */
import * as assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { NODE_FLAGS } from '../../src/cli/node-flags.ts';
import { suite } from '../suite.ts';

const collector = suite('the collector of a node');

/** Keeps a small heap, and drops a gigabyte of array buffers. Prints the kinds of collections. */
const LARGE_VALUES = `
  import { setImmediate } from 'node:timers/promises';
  import { GCProfiler } from 'node:v8';
  import { tuneCollector } from '${new URL('../../src/cli/node-flags.js', import.meta.url).href}';
  tuneCollector();
  globalThis.kept = Array.from({ length: 300_000 }, (_, i) => ({ i }));
  const profiler = new GCProfiler();
  profiler.start();
  for (let turn = 0; turn < 1000; turn++) {
    for (let i = 0; i < 16; i++) globalThis.value = new Uint8Array(65_536);
    await setImmediate();
  }
  console.log(JSON.stringify(profiler.stop().statistics.map(({ gcType }) => gcType)));
`;

collector('leaves large values that die young to collections of the young generation', () => {
  const args = [...NODE_FLAGS, '--input-type=module', '--eval', LARGE_VALUES];
  const kinds = JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' })) as string[];
  const count = (kind: string): number => kinds.filter((each) => each === kind).length;
  const [full, young] = [count('MarkSweepCompact'), count('Scavenge')];
  assert.ok(4 * full < young, `${full} full collections, ${young} of the young generation`);
});

collector.run();
