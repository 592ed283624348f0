/** Finds the declaration files that a program can reach. */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const IMPORT = /(?:from |import ?\(?)['"](\.[^'"]*)\.[jt]s['"]/g;

/** Returns `entries`, and all that they import. */
export const declarationsOf = (entries: readonly string[]): ReadonlySet<string> => {
  const files = new Set(entries.map((entry) => join(entry)));
  // The loop also visits the files that it adds.
  for (const file of files) {
    for (const [, path] of readFileSync(file, 'utf8').matchAll(IMPORT)) {
      files.add(join(dirname(file), `${path}.d.ts`));
    }
  }
  return files;
};
