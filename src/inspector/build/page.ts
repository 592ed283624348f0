/**
 * Builds the inspector's page: types checked, bundled and minified into `dist/src/inspector/page`.
 * Part of `npm run build`; its libraries are not dependencies of the published package.
 */
import { copyFileSync, mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import type { Plugin } from 'esbuild';
import { layOutCharts } from './charts.ts';

const SOURCE = fileURLToPath(new URL('../../../../src/inspector/page/', import.meta.url));
const OUTPUT = fileURLToPath(new URL('../page/', import.meta.url));

const charts = await layOutCharts();

type Row = Readonly<Record<string, unknown>>;
type Columns = readonly (readonly [name: string, values: readonly unknown[]])[];

/** The page holds states and edges by column, since similar values side by side compress better. */
const columnsOf = (rows: readonly Row[]): Columns =>
  [...new Set(rows.flatMap(Object.keys))].map((name) => [name, rows.map((row) => row[name])]);

/** This function runs in the page, where JSON has turned missing values into null. */
const rowsOf = (columns: Columns): readonly Row[] =>
  (columns[0]?.[1] ?? []).map((_, at) =>
    Object.fromEntries(columns.map(([name, values]) => [name, values[at] ?? undefined])),
  );

const packed = Object.entries(charts).map(([name, { width, height, states, edges }]) => {
  // The page only compares ids, so short ones will do.
  const short = (id: string): string => String(states.findIndex((each) => each.id === id));
  const [boxes, arrows] = [
    states.map((state) => ({ ...state, id: short(state.id) })),
    edges.map((edge) => ({ ...edge, from: short(edge.from), to: short(edge.to) })),
  ].map((rows) => `rowsOf(${JSON.stringify(columnsOf(rows))})`);
  return `'${name}': { width: ${width}, height: ${height}, states: ${boxes}, edges: ${arrows} }`;
});

/** `import charts from 'charts'`. */
const chartsModule: Plugin = {
  name: 'charts',
  setup: ({ onResolve, onLoad }) => {
    onResolve({ filter: /^charts$/ }, () => ({ path: 'charts', namespace: 'charts' }));
    onLoad({ filter: /.*/, namespace: 'charts' }, () => ({
      contents: `const rowsOf = ${String(rowsOf)}; export default {${packed.join()}}`,
    }));
  },
};

mkdirSync(OUTPUT, { recursive: true });
await build({
  entryPoints: [`${SOURCE}page.tsx`, `${SOURCE}page.css`],
  outdir: OUTPUT,
  bundle: true,
  minify: true,
  format: 'esm',
  target: 'es2022',
  jsx: 'automatic',
  jsxImportSource: 'preact',
  logLevel: 'warning',
  plugins: [chartsModule],
});
for (const name of ['index.html', 'icon.svg']) copyFileSync(`${SOURCE}${name}`, `${OUTPUT}${name}`);
