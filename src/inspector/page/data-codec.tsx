/** The choice of text or CBOR for the open key. The page cannot know a program's codec. */
import { useRef, useState } from 'preact/hooks';
import type { KeyResult } from '../data/data-messages.ts';
import { CODECS, evidentCodecOf } from '../data/entry-text.ts';
import type { Codec } from '../data/entry-text.ts';
import { bytesOfBase64, cborReadingOf } from '../data/value-text.ts';
import { Segments } from './bits.tsx';

const preselectedFor = ({ collection, page, values, sizes }: KeyResult): Codec | undefined => {
  // What is too large to decode may be either.
  const hasUnknown = collection
    ? page?.entries.some(({ bytes, cbor }) => cbor === undefined && bytes.includes(null))
    : values?.some((value, at) => bytesOfBase64(value).length < sizes[at]!);
  if (hasUnknown === true) return undefined;
  const readings = collection
    ? page?.entries.map(({ cbor }) => cbor)
    : values?.map((value) => cborReadingOf(bytesOfBase64(value)));
  // Without readings, values are hidden.
  return readings && evidentCodecOf(readings);
};

/** What the key first holds preselects the codec. Later writes and pages leave it as it is. */
export const useCodec = (
  result: KeyResult | undefined,
): readonly [codec: Codec | undefined, choose: (codec: Codec) => void] => {
  const [chosen, choose] = useState<Codec | undefined>(undefined);
  const first = useRef<{ readonly codec: Codec | undefined } | undefined>(undefined);
  if (result?.state === 'found') first.current ??= { codec: preselectedFor(result) };
  return [chosen ?? (first.current ? first.current.codec : 'text'), choose];
};

export const CodecChoice = (props: {
  readonly codec: Codec | undefined;
  readonly choose: (codec: Codec) => void;
}) => (
  <div class="data-bar">
    <span class="muted">stored as</span>
    <Segments all={CODECS} label="stored as" chosen={props.codec} choose={props.choose} />
    {props.codec === undefined && (
      <span class="tag slow">Choose how your program stores this key, before you edit it.</span>
    )}
  </div>
);
