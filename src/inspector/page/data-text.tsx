/** Users' text in the Data view, with marks on what would be invisible or look like other text. */
import { utf8 } from '../../core/base/bytes.ts';
import { UNPRINTABLE, escapedName, textOf } from '../data/value-text.ts';

/** It captures, so every second part of a split is a match. */
const HIDDEN = new RegExp(String.raw`(^\p{Zs}+|(?<!\p{Zs})\p{Zs}+$|${UNPRINTABLE.source}+)`, 'u');

export const MarkedText = ({ text }: { readonly text: string }) => (
  <>
    {text
      .split(HIDDEN)
      .map((part, at) => (at % 2 === 0 ? part : <mark>{escapedName(utf8.encode(part))}</mark>))}
  </>
);

export const MarkedBytes = ({ bytes }: { readonly bytes: Uint8Array }) => {
  const text = textOf(bytes, 'whole');
  return text === undefined ? <mark>{escapedName(bytes)}</mark> : <MarkedText text={text} />;
};
