/** Arranges names as a tree by `:`. */
import { ENTRY_STEPS, eachOf, mapped } from '../../core/base/slices.ts';
import type { Slices } from '../../core/base/slices.ts';
import type { TreeRow } from './data-messages.ts';

export type Found = {
  readonly name: string;
  readonly kind: 'key' | 'group';
  /** The name with the length of each number before it, so that 9 sorts before 10. */
  readonly order: string;
};

export const foundOf = (name: string, kind: Found['kind']): Found => ({
  name,
  kind,
  order: name.replace(/\d+/g, (digits) => `0${String.fromCharCode(digits.length)}${digits}`),
});

export const byOrder = (a: Pick<Found, 'order'>, b: Pick<Found, 'order'>): number =>
  a.order < b.order ? -1 : Number(a.order > b.order);

/** The visible rows for names that begin with `prefix`, folders first. One name gets no folder. */
export function* treeOf(
  names: readonly Found[],
  prefix: string,
  open: ReadonlySet<string>,
  depth = 0,
): Slices<readonly TreeRow[]> {
  const folders = new Map<string, Found[]>();
  const leaves: Found[] = [];
  yield* eachOf(names, (found) => {
    const folder = found.name.slice(0, found.name.indexOf(':', prefix.length) + 1);
    const inside = folder === '' ? leaves : folders.get(folder);
    if (inside === undefined) folders.set(folder, [found]);
    else inside.push(found);
  });
  for (const [folder, inside] of folders) {
    if (inside.length > 1) continue;
    leaves.push(...inside);
    folders.delete(folder);
  }
  const parts: (readonly TreeRow[])[] = [];
  for (const [name, inside] of [...folders].toSorted(([, a], [, b]) => byOrder(a[0]!, b[0]!))) {
    parts.push([{ name, kind: 'folder', depth, count: inside.length }]);
    if (open.has(name)) parts.push(yield* treeOf(inside, name, open, depth + 1));
    yield ENTRY_STEPS;
  }
  parts.push(yield* mapped(leaves.toSorted(byOrder), ({ name, kind }) => ({ name, kind, depth })));
  return parts.flat();
}
