/** Reads and writes the tokens file for the commands `token` and `issuer`. */
import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { readTokens } from '../../adapters/credentials.ts';
import { writePrivateFile } from '../../adapters/replace-file.ts';
import { textOfFile } from '../../adapters/text-file.ts';
import { parseJson } from '../../core/input/json.ts';
import { usage } from '../shared/exit.ts';
import { asUsage } from '../shared/settings.ts';
import { note } from '../shared/terminal.ts';

export type WrittenToken = {
  readonly name: string;
  readonly hash: string;
  readonly roles: readonly string[];
  readonly requestsPerSecondMax?: number | undefined;
  readonly expires?: string | undefined;
};

export type WrittenIssuer = {
  readonly name: string;
  readonly key: string;
  readonly audience?: string | undefined;
  readonly lifetime: string;
  readonly roles: readonly string[];
};

export type WrittenFile = {
  readonly tokens: readonly WrittenToken[];
  readonly issuers?: readonly WrittenIssuer[];
  readonly origins?: readonly string[];
  readonly contextSecret?: string;
};

export const withFile = (command: Command): Command =>
  command.requiredOption('--file <file>', 'the tokens file').option('--json', 'print JSON');

/** Collects the values of a flag that may be repeated. */
export const repeated = (value: string, earlier: readonly string[] = []): readonly string[] => [
  ...earlier,
  value,
];

/** Runs `read`; its RangeError becomes a usage failure that begins with `flag`. */
export const flagValue = <T>(flag: string, read: () => T): T => {
  try {
    return read();
  } catch (error) {
    throw error instanceof RangeError ? usage(`${flag}: ${error.message}`) : error;
  }
};

export const readFile = (file: string): WrittenFile => {
  try {
    const content = parseJson(textOfFile(file));
    for (const doubt of readTokens(content).doubts) note(doubt);
    return content as WrittenFile;
  } catch (error) {
    throw usage(`${file}: ${(error as Error).message}`);
  }
};

export const readOrBegin = (file: string): WrittenFile =>
  existsSync(file) ? readFile(file) : { tokens: [] };

/** Replaces the file atomically: a node may read it meanwhile. */
export const saveFile = (file: string, content: WrittenFile): void => {
  asUsage(() => readTokens(content));
  writePrivateFile(file, `${JSON.stringify(content, null, 2)}\n`);
};
