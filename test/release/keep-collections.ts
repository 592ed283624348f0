/**
 * Keeps a sample of collections as its first build stored it, for collections.test.ts: a
 * data directory and a backup. Later builds must read these, so run it once for a sample.
 *
 *   node dist/test/release/keep-collections.js collections/ordered
 */
import { SAMPLES } from './sample-collections.ts';
import { keepSample } from './scratch.ts';

const folder = process.argv[2];
const { write, strong } = SAMPLES[folder];
await keepSample(folder, write, { strong });
