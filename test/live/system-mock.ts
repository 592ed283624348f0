/**
 * Loaded with `--import` before a program, this makes Node's file functions behave as they do on
 * the system named in MOCKED_SYSTEM. LMDB's native code still runs on the real one.
 *
 * - `win32`: fsync (FlushFileBuffers) fails without write access, and so for every folder. Hard
 *   links fail as on exFAT. There is no /proc, abstract sockets stand in for named pipes, SIGTERM
 *   kills a child at once, and a directory with a LOCK cannot be deleted, since its files are open.
 * - `darwin`: each asynchronous fsync is reported on stdout.
 */
import { ChildProcess } from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Server } from 'node:net';

// Packages with native code choose their binary by the platform when they load.
await import('lmdb');
await import('cbor-x');

const system = process.env['MOCKED_SYSTEM'];
Object.defineProperty(process, 'platform', { value: system });

const refuse = (code, call) => {
  throw Object.assign(new Error(`${code}: refused by the mock, ${call}`), { code });
};

const { openSync, fsync, fsyncSync, readFileSync, rmSync } = fs;
const { open } = fs.promises;
const flagsOf = new Map();
const isPipe = (path) => String(path).startsWith('\\\\.\\pipe\\');

if (system === 'win32') {
  fs.openSync = (path, flags = 'r', mode) => {
    if (isPipe(path)) {
      const isHeld = readFileSync('/proc/net/unix', 'utf8').split(/[@\n]/).includes(path);
      refuse(isHeld ? 'EBUSY' : 'ENOENT', 'open');
    }
    const descriptor = openSync(path, flags, mode);
    flagsOf.set(descriptor, flags);
    return descriptor;
  };
  fs.fsyncSync = (descriptor) =>
    flagsOf.get(descriptor) === 'r' ? refuse('EPERM', 'fsync') : fsyncSync(descriptor);
  fs.linkSync = () => refuse('EISDIR', 'link');
  fs.readFileSync = (path, options) =>
    String(path).startsWith('/proc/') ? refuse('ENOENT', 'open') : readFileSync(path, options);
  fs.rmSync = (path, options) =>
    fs.existsSync(`${path}/LOCK`) ? refuse('EBUSY', 'unlink') : rmSync(path, options);

  const { listen } = Server.prototype;
  Server.prototype.listen = function (where, ...rest) {
    return listen.call(
      this,
      isPipe(where?.path) ? { ...where, path: `\0${where.path}` } : where,
      ...rest,
    );
  };
  const { kill } = ChildProcess.prototype;
  ChildProcess.prototype.kill = function (signal = 'SIGTERM') {
    return kill.call(this, signal === 'SIGTERM' ? 'SIGKILL' : signal);
  };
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
