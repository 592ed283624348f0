/** Workloads and checkers know a key by its label: its name, or `name@3` in database 3. */
import { DATABASE_COUNT, databaseKey } from '../../core/base/databases.ts';
import { keyOfText } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';

export const keyOfLabel = (label: string): Key => {
  const [, name = label, database = 0] = /^(.+)@(\d+)$/.exec(label) ?? [];
  return databaseKey(Number(database), keyOfText(name));
};

/** Of a workload's keys, every third has the name of the one before it, in another database. */
export const labelAt = (prefix: string, index: number): string =>
  index % 3 === 2
    ? `${prefix}${index - 1}@${1 + (index % (DATABASE_COUNT - 1))}`
    : `${prefix}${index}`;
