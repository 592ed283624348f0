/** Results kept in files. */
import { writeFileSync } from 'node:fs';
import { execFileSync } from 'node:child_process';
import { arch, cpus, totalmem } from 'node:os';
import { isKeptAwake } from './awake.ts';
import { rounded } from './numbers.ts';

/** Where a result comes from, without which a number means nothing. */
export type Setting = {
  readonly commit: string;
  readonly date: string;
  readonly node: string;
  readonly machine: string;
};

export const settingNow = (): Setting => {
  const git = (...args: string[]): string => {
    try {
      return execFileSync('git', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
    } catch {
      return '';
    }
  };
  const changed = git('status', '--porcelain', '--untracked-files=no') === '' ? '' : ' and changes';
  const { length } = cpus();
  const awake = isKeptAwake() ? ', kept awake' : '';
  return {
    commit: `${git('rev-parse', '--short', 'HEAD').trim() || 'unknown'}${changed}`,
    date: new Date().toISOString(),
    node: process.version,
    machine: `${length} × ${cpus()[0]?.model.trim() ?? 'unknown'} (${arch()}), ${rounded(totalmem() / 2 ** 30, 0)} GiB${awake}`,
  };
};

export const writeJson = (file: string, value: object): void =>
  writeFileSync(file, `${JSON.stringify({ setting: settingNow(), ...value }, undefined, 2)}\n`);
