/** A real Redis on loopback: `redis-server` from the PATH, where .ci/run puts release 7.2. */
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../src/cli/run/free-ports.ts';

export const startRedis = async (flags = []) => {
  const [port] = await freePorts(1);
  const dir = mkdtempSync(join(tmpdir(), 'coterie-redis-server-'));
  const args = ['--bind', '127.0.0.1', '--port', port, '--dir', dir, '--save', '', ...flags];
  const child = spawn('redis-server', args.map(String), { stdio: ['ignore', 'pipe', 'inherit'] });
  const end = () => {
    child.kill('SIGKILL');
    rmSync(dir, { recursive: true, force: true });
  };
  process.once('exit', end);
  let log = '';
  await new Promise((resolve, reject) => {
    child.stdout.on('data', (text) => (log += text).includes('Ready to accept') && resolve());
    child.once('error', (cause) =>
      reject(new Error('redis-server must be on the PATH', { cause })),
    );
    child.once('exit', () => reject(new Error(`redis-server ended: ${log}`)));
  });
  return { url: `redis://127.0.0.1:${port}`, end, [Symbol.dispose]: end };
};
