/**
 * Keeps keys as the first build with databases stored them, for databases.test.ts: a data directory
 * and a backup. Later builds must read these, so do not run it again.
 *
 *   node dist/test/release/keep-databases.js
 */
import { STRONG, writeDatabases } from './sample-databases.ts';
import { keepSample } from './scratch.ts';

await keepSample('databases', writeDatabases, { strong: STRONG });
