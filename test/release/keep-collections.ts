/**
 * Keeps large collections as the first build with segments stored them, for collections.test.ts: a
 * data directory and a backup. Later builds must read these, so do not run it again.
 *
 *   node dist/test/release/keep-collections.js
 */
import { writeCollections } from './sample-collections.ts';
import { keepSample } from './scratch.ts';

await keepSample('collections', writeCollections);
