/** Inline commands: one line of words, as a person types it, with the quoting rules of Redis. */
import { bytesOfString } from '../../core/base/ids.ts';

const SPACES = ' \t\r\v\f';
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };

/** `line` is a byte string. Undefined if a quote is not closed, or not followed by a space. */
export const wordsOf = (line: string): Uint8Array[] | undefined => {
  const words: Uint8Array[] = [];
  for (let at = 0; at < line.length; at++) {
    if (SPACES.includes(line[at]!)) continue;
    const from = at;
    while (at < line.length && !`${SPACES}"'`.includes(line[at]!)) at++;
    let word = line.slice(from, at);
    if (line[at] === '"' || line[at] === "'") {
      const quoted = quotedAt(line, at);
      if (quoted === undefined || !SPACES.includes(line[quoted.end] ?? ' ')) return undefined;
      word += quoted.text;
      at = quoted.end;
    }
    words.push(bytesOfString(word));
  }
  return words;
};

const quotedAt = (line: string, from: number): { text: string; end: number } | undefined => {
  const quote = line[from];
  let text = '';
  for (let at = from + 1; at < line.length; at++) {
    const [char, next] = [line[at]!, line[at + 1]];
    if (char === quote) return { text, end: at + 1 };
    if (char !== '\\' || next === undefined || (quote === "'" && next !== "'")) text += char;
    else if (/^x[\da-fA-F]{2}$/.test(line.slice(at + 1, at + 4))) {
      text += String.fromCharCode(Number.parseInt(line.slice(at + 2, at + 4), 16));
      at += 3;
    } else {
      text += ESCAPES[next] ?? next;
      at += 1;
    }
  }
  return undefined;
};
