/** Runs the command from a shell, where pipes, raw bytes and a terminal can be had. */
import { spawn } from 'node:child_process';
import { MAIN } from '../launch.ts';

/** Runs `line` in sh with `coterie` defined; `bytes` is stdout undecoded. */
export const typed = (line, { env = {}, cwd, input = '' } = {}) =>
  new Promise((resolve) => {
    const script = `coterie() { "$NODE" "$MAIN" "$@"; }; ${line}`;
    const all = { ...process.env, NODE: process.execPath, MAIN, ...env };
    const child = spawn('sh', ['-c', script], { env: all, cwd });
    const [out, err] = [[], []];
    child.stdout.on('data', (chunk) => out.push(chunk));
    child.stderr.on('data', (chunk) => err.push(chunk));
    child.stdin.on('error', () => undefined).end(input);
    child.once('close', (code) => {
      const bytes = Buffer.concat(out);
      resolve({ code, bytes, stdout: bytes.toString(), stderr: Buffer.concat(err).toString() });
    });
  });

/** The start of a line that runs the command as if its stdout were a terminal. */
export const ON_TERMINAL = `"$NODE" --import 'data:text/javascript,process.stdout.isTTY=true' "$MAIN"`;
