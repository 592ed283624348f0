/** The worked messages of protocol.md and its test vectors, from which other clients are written. */
import { readFileSync } from 'node:fs';

// From the root of the repository, where the tests run.
export const PROTOCOL = readFileSync('src/docs/protocol.md', 'utf8');
const VECTORS = readFileSync('src/wire/protocol-vectors.txt', 'utf8');

/** Each message's name and hex. On each line, the first word that is not hex begins a comment. */
export const examples = [
  ...PROTOCOL.matchAll(/```hex (\S+)\n([^`]*)```/g),
  ...VECTORS.matchAll(/^\[(\w+)\]\n((?:.+\n)+)/gm),
].map(([, name, block]) => {
  const hex = block!.split('\n').map((line) => /^(?:\s*[0-9a-f]{2,}(?=\s|$))*/.exec(line)![0]);
  return [name!, hex.join('').replace(/\s/g, '')] as const;
});
