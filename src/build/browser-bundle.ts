/** Writes the client for web pages as one file. Run it from the root, after `tsc`. */
import { build } from 'esbuild';
import { CLIENT_BUNDLE } from './client-bundle.ts';

await build({
  ...CLIENT_BUNDLE,
  entryPoints: ['dist/src/client/browser.js'],
  minify: true,
  outfile: 'dist/client/coterie.js',
});
