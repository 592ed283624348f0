/** Writes the client for web pages as one small file. Run it from the root, after `tsc`. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { build } from 'esbuild';
import { minify } from 'terser';
import { CLIENT_BUNDLE } from './client-bundle.ts';
import { PRIVATE_NAMES } from './private-names.ts';

const { outputFiles } = await build({
  ...CLIENT_BUNDLE,
  entryPoints: ['dist/src/client/browser.js'],
  minify: true,
  mangleProps: new RegExp(`^(${PRIVATE_NAMES.join('|')})$`),
  mangleQuoted: true,
  write: false,
});
// Terser takes another twentieth off the gzipped size. Two of its rewrites would add to that size.
const compress = { passes: 2, sequences: false, lhs_constants: false };
const { code } = await minify(outputFiles[0]!.text, { module: true, compress });
mkdirSync('dist/client', { recursive: true });
writeFileSync('dist/client/coterie.js', code!);
