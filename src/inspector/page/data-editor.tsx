/** The field in which the Data view edits a value, as text, JSON or hex. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { VALUE_BYTES_MAX } from '../data/data-messages.ts';
import { bytesOfCell, typedTextOf } from '../data/entry-text.ts';
import type { Codec } from '../data/entry-text.ts';
import { FORMATS, base64Of, bytesOfTyped, isJson, spacedHex, textOf } from '../data/value-text.ts';
import type { Format } from '../data/value-text.ts';
import { Segments } from './bits.tsx';
import { useUnsaved } from './unsaved.ts';

type Typed = { readonly format: Format; readonly text: string };

/** Hex, if a text field would change the bytes: it turns carriage returns into line feeds. */
const typedOf = (bytes: Uint8Array, format: Format, codec: Codec): Typed => {
  const isCbor = codec === 'CBOR' && bytes.length > 0;
  const text = isCbor ? typedTextOf(bytes, codec) : textOf(bytes, 'whole');
  return format === 'hex' || text === undefined || text.includes('\r')
    ? { format: 'hex', text: spacedHex(bytes) }
    : { format, text };
};

export const Editor = (props: {
  readonly codec: Codec;
  readonly bytes: Uint8Array;
  readonly preferred: Format;
  readonly save: (base64: string) => void;
  /** The editor closes after the save, so nothing may be typed until then. */
  readonly isSaving: boolean;
  /** Shows what is wrong, or with undefined that nothing is. */
  readonly refuse: (reason: string | undefined) => void;
  readonly cancel: () => void;
}) => {
  const { codec } = props;
  const [{ format, text }, setTyped] = useState(() => {
    const typed = typedOf(
      props.bytes,
      codec === 'CBOR' && props.preferred === 'text' ? 'JSON' : props.preferred,
      codec,
    );
    const isOther = typed.format === 'JSON' && typed.text !== '' && !isJson(typed.text);
    return isOther ? { ...typed, format: 'text' as const } : typed;
  });
  const [isChanged, setIsChanged] = useState(false);
  useUnsaved(isChanged);
  const field = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => field.current?.focus(), []);
  const attempt = (task: () => void): void => {
    props.refuse(undefined);
    try {
      task();
    } catch (error) {
      props.refuse((error as Error).message);
    }
  };
  const bytesOf = (typedAs: Format): Uint8Array =>
    codec === 'CBOR' && typedAs !== 'hex' ? bytesOfCell(text, codec) : bytesOfTyped(text, typedAs);
  const convert = (to: Format): void => {
    const bytes = text === '' ? new Uint8Array() : bytesOf(format === 'hex' ? 'hex' : 'text');
    const next = typedOf(bytes, to, codec);
    if (next.format !== to) throw new RangeError('these bytes can only be edited as hex');
    setTyped(next);
  };
  const save = (): void => {
    const bytes = bytesOf(format);
    if (bytes.length > VALUE_BYTES_MAX) {
      const limit = `the value has ${bytes.length} bytes, but the inspector can write at most ${VALUE_BYTES_MAX}`;
      throw new RangeError(`${limit}. Use coterie put.`);
    }
    props.save(base64Of(bytes));
  };
  return (
    <div class="data-bar editor">
      <textarea
        ref={field}
        aria-label="new value"
        rows={6}
        spellcheck={false}
        readOnly={props.isSaving}
        value={text}
        onInput={(event) => {
          setTyped({ format, text: event.currentTarget.value });
          setIsChanged(true);
        }}
        onKeyDown={({ key, ctrlKey, metaKey }) => {
          if (key === 'Enter' && (ctrlKey || metaKey)) attempt(save);
        }}
      />
      <button class="primary" title="Ctrl+Enter" onClick={() => attempt(save)}>
        save
      </button>
      <button disabled={props.isSaving} onClick={props.cancel}>
        cancel
      </button>
      <Segments
        all={codec === 'CBOR' ? (['JSON', 'hex'] as const) : FORMATS}
        label="edit as"
        chosen={format}
        choose={(to) => attempt(() => convert(to))}
      />
      <span class="muted">
        Saving replaces the values that were shown when you started editing. The key keeps its TTL.
      </span>
    </div>
  );
};
