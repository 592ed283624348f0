/** Tables that read well in a terminal and can be pasted into src/docs/benchmarks.md. */

export const markdownTable = (
  heading: readonly string[],
  rows: readonly (readonly string[])[],
): string => {
  const widths = heading.map((title, column) =>
    Math.max(3, title.length, ...rows.map((row) => row[column]!.length)),
  );
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell, column) => cell.padEnd(widths[column]!)).join(' | ')} |`;
  return [heading, widths.map((width) => '-'.repeat(width)), ...rows].map(line).join('\n');
};

/** An integer with separators from 100 on, and three significant digits below. */
export const figure = (value: number): string => {
  if (!Number.isFinite(value)) return '–';
  if (value >= 99.95 || Number.isInteger(value)) return Math.round(value).toLocaleString('en-US');
  return value.toPrecision(value < 1 ? 2 : 3);
};
