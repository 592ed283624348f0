/** Chooses the test files for a set of changed files. */
import { posix } from 'node:path';

/** The house rules apply to every file, and the manual repeats parts of the source. */
const ALWAYS: readonly string[] = ['layout', 'manual', 'tidy'];

/** Directories whose tests have another directory as well, or instead. */
const ALSO_TESTED_IN: Readonly<Record<string, string>> = {
  adapters: 'contract',
  ports: 'contract',
};

/** The tests in `directory` or below it; if there are none, those of the nearest one above. */
const testsNear = (directory: string, tests: readonly string[]): readonly string[] => {
  if (directory === '.') return [];
  const inside = tests.filter((name) => name.startsWith(`${directory}/`));
  return inside.length > 0 ? inside : testsNear(posix.dirname(directory), tests);
};

const testsFor = (path: string, tests: readonly string[]): readonly string[] => {
  const below = path.replace(/^(src|test)\//, '');
  if (below.endsWith('.test.ts')) return [below.slice(0, -'.test.ts'.length)];
  const other = ALSO_TESTED_IN[below.split('/')[0]!] ?? '.';
  return [...testsNear(posix.dirname(below), tests), ...testsNear(other, tests)];
};

/** `changed` are paths in the checkout, and `tests` the names of all test files, as `core/x`. */
export const testsOfChanges = (changed: readonly string[], tests: readonly string[]): string[] => {
  const chosen = new Set([...ALWAYS, ...changed.flatMap((path) => testsFor(path, tests))]);
  return tests.filter((name) => chosen.has(name));
};
