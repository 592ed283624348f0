/** A bundle that includes a package must carry that package's licence. */
import { appendFileSync, readFileSync } from 'node:fs';
import type { Plugin } from 'esbuild';

const PACKAGE = /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/;

const noticeFor = (input: string): string => {
  const [folder, name] = PACKAGE.exec(input) ?? [];
  if (folder === undefined) return '';
  return `/*! This file includes ${name}:\n\n${readFileSync(`${folder}/LICENSE`, 'utf8')}*/\n`;
};

/** Ends each output with the licences of the packages in it. */
export const licenceNotices: Plugin = {
  name: 'licence notices',
  setup: ({ initialOptions, onEnd }) => {
    initialOptions.metafile = true;
    onEnd(({ metafile }) => {
      for (const [file, { inputs }] of Object.entries(metafile?.outputs ?? {})) {
        const included = Object.keys(inputs).filter((input) => inputs[input]!.bytesInOutput > 0);
        appendFileSync(file, [...new Set(included.map(noticeFor))].join(''));
      }
    });
  },
};
