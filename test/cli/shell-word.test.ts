import * as assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { shellWord } from '../../src/cli/run/shell-word.ts';
import { suite } from '../suite.ts';

const quoting = suite('a word of a printed command');

quoting("reaches the program unchanged through this system's shell", () => {
  const words = ['n1,n2', String.raw`my data\n1`, 'C:\\data\\', "it's", 'a&b', 'a "b"', '$x', ''];
  const command = [process.execPath, '-p', 'JSON.stringify(process.argv.slice(1))', ...words];
  const printed = execSync(command.map((word) => shellWord(word)).join(' '), { encoding: 'utf8' });
  assert.deepEqual(JSON.parse(printed), words);
});

quoting('has double quotes on Windows, where it needs any', () => {
  assert.deepEqual(
    ['ws://127.0.0.1:7400', 'n1,n2', 'C:\\data\\'].map((word) => shellWord(word, 'win32')),
    ['ws://127.0.0.1:7400', '"n1,n2"', String.raw`"C:\data\\"`],
  );
});

quoting.run();
