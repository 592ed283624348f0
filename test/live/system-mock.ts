/**
 * Loaded with `--import` before a program, this makes Node's file functions behave as they do on
 * the system named in MOCKED_SYSTEM. LMDB's native code still runs on the real one.
 *
 * - `win32`: fsync (FlushFileBuffers) fails without write access, and so for every folder. Hard
 *   links fail as on exFAT.
 * - `darwin`: each asynchronous fsync is reported on stdout.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

// Packages with native code choose their binary by the platform when they load.
await import('lmdb');
await import('cbor-x');

const system = process.env['MOCKED_SYSTEM'];
Object.defineProperty(process, 'platform', { value: system });

const refuse = (code, call) => {
  throw Object.assign(new Error(`${code}: refused by the mock, ${call}`), { code });
};

const { openSync, fsync, fsyncSync } = fs;
const { open } = fs.promises;
const flagsOf = new Map();

if (system === 'win32') {
  fs.openSync = (path, flags = 'r', mode) => {
    const descriptor = openSync(path, flags, mode);
    flagsOf.set(descriptor, flags);
    return descriptor;
  };
  fs.fsyncSync = (descriptor) =>
    flagsOf.get(descriptor) === 'r' ? refuse('EPERM', 'fsync') : fsyncSync(descriptor);
  fs.linkSync = () => refuse('EISDIR', 'link');
}

if (system === 'darwin') {
  fs.fsync = (descriptor, done) =>
    fsync(descriptor, (error) => {
      console.log('synced');
      done(error);
    });
}

fs.promises.open = async (path, flags = 'r', mode) => {
  const handle = await open(path, flags, mode);
  const sync = handle.sync.bind(handle);
  handle.sync = async () => {
    if (system === 'win32' && flags === 'r') refuse('EPERM', 'fsync');
    await sync();
  };
  return handle;
};

syncBuiltinESMExports();
