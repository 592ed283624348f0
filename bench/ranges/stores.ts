/** Clusters of three nodes whose directories were filled with rows while they were stopped. */
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../src/client/index.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import type { Key } from '../../src/core/base/ids.ts';
import { rowKey } from '../../src/core/base/row-keys.ts';
import { Nodes } from '../cluster/nodes.ts';
import { fill } from '../scale/fill.ts';
import type { Contents } from '../scale/fill.ts';

export const VALUE_BYTES = 100;
const IDS = ['n1', 'n2', 'n3'];

export const sortAt = (index: number): string => String(index).padStart(8, '0');

export const rowAt = (group: string, index: number): Key => rowKey(keyOfText(group), sortAt(index));

/** A `dir` that exists is taken as it is. */
export const filledCluster = async (
  dir: string,
  keys: number,
  contents: Contents,
): Promise<Nodes> => {
  if (existsSync(dir)) return Nodes.start({ nodes: IDS.length, dir });
  mkdirSync(dir, { recursive: true });
  const empty = await Nodes.start({ nodes: IDS.length, dir });
  try {
    // Rows may be stored only where the feature is enabled.
    for (const address of empty.addresses) {
      await using db = connect(address, { addresses: 'given' });
      await db.admin('features.require', { features: ['groups'] }, { timeoutMs: 30_000 });
    }
  } finally {
    await empty.stop();
  }
  const dirs = IDS.map((id) => join(dir, id));
  await fill(dirs, keys, VALUE_BYTES, undefined, contents);
  return Nodes.start({ nodes: IDS.length, dir });
};
