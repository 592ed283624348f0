import { printable } from './terminal.ts';

/** Chinese, Japanese and Korean: each takes two columns. (So does an emoji, which has two units.) */
const WIDE =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff01-\uff60\uffe0-\uffe6]/g;
const widthOf = (text: string): number => text.length + (text.match(WIDE)?.length ?? 0);

const oneLine = (cell: string): string =>
  printable(cell.replaceAll('\n', '\\n').replaceAll('\t', '\\t'));

/** Columns for people; programs ask for `--json`. */
export const tableText = (
  head: readonly string[],
  cells: readonly (readonly string[])[],
): string => {
  const rows = cells.map((row) => row.map(oneLine));
  const widths = head.map((title, i) =>
    Math.max(title.length, ...rows.map((row) => widthOf(row[i] ?? ''))),
  );
  return [head, ...rows]
    .map((row) =>
      row
        .map((cell, i) => cell + ' '.repeat(widths[i]! - widthOf(cell)))
        .join('  ')
        .trimEnd(),
    )
    .join('\n')
    .concat('\n');
};

const NAMES = new Intl.Collator('en', { numeric: true });

/** Rows sorted by the names in their first columns: n2 comes before n10. */
export const byName = (
  rows: readonly (readonly string[])[],
  columns = 1,
): readonly (readonly string[])[] => {
  const nameOf = (row: readonly string[]): string => row.slice(0, columns).join(' ');
  return [...rows].sort((a, b) => NAMES.compare(nameOf(a), nameOf(b)));
};
