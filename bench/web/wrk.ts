/** Loads one page with wrk, whose requests use the given cookies in turn. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

export type Loaded = {
  readonly perSecond: number;
  readonly p99Ms: number;
  readonly failed: number;
};

const CONNECTIONS = 50;

const scriptOf = (cookies: readonly string[]): string => `
local cookies, at = { ${cookies.map((each) => JSON.stringify(each)).join()} }, 0
function request()
  at = at % #cookies + 1
  return wrk.format(nil, nil, { Cookie = cookies[at] })
end
function done(all, latency)
  local failed = 0
  for _, count in pairs(all.errors) do failed = failed + count end
  print(string.format('{"perSecond": %f, "p99Ms": %f, "failed": %d}',
    all.requests / all.duration * 1e6, latency:percentile(99) / 1000, failed))
end`;

export const wrk = async (
  url: string,
  cookies: readonly string[],
  seconds: number,
  dir: string,
): Promise<Loaded> => {
  const script = join(dir, 'visitors.lua');
  writeFileSync(script, scriptOf(cookies));
  const flags = ['-t1', `-c${CONNECTIONS}`, `-d${seconds}`, '--timeout', '10', '-s', script];
  const { stdout } = await promisify(execFile)('wrk', [...flags, url]);
  return JSON.parse(stdout.slice(stdout.lastIndexOf('{')));
};
