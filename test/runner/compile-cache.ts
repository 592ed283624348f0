/**
 * Importing this module enables Node's compile cache, also for child processes. Without it, each
 * process would strip the types from every file that it loads.
 */
import { enableCompileCache } from 'node:module';
import { join } from 'node:path';
import { ROOT } from '../checkout.ts';

process.env['NODE_COMPILE_CACHE'] ??= join(ROOT, 'node_modules/.cache/node');
enableCompileCache();
