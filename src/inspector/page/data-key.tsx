/** The open key or row of the Data view: its siblings side by side, live, and what changes them. */
import { signal } from '@preact/signals';
import { useMemo, useRef, useState } from 'preact/hooks';
import { bytesText } from '../../core/base/bytes-text.ts';
import { showKey } from '../../core/base/ids.ts';
import { hexOfKey } from '../../core/base/key-text.ts';
import type { CollectionType } from '../../core/datatypes/content.ts';
import type { DataWrite, EntryPage, KeyName, KeyResult } from '../data/data-messages.ts';
import type { Codec } from '../data/entry-text.ts';
import { keyOfName } from '../data/key-name.ts';
import {
  FORMATS,
  bytesOfBase64,
  cborReadingOf,
  hexDump,
  indentedJson,
  isJson,
  textOf,
} from '../data/value-text.ts';
import type { Format } from '../data/value-text.ts';
import { Empty, Panel, Segments } from './bits.tsx';
import { CursorPager, TimeLeft, Trouble } from './data-bits.tsx';
import { CodecChoice, useCodec } from './data-codec.tsx';
import { Editor } from './data-editor.tsx';
import { Entries } from './data-entries.tsx';
import { askData, closeInnermost, useLive } from './data-store.ts';
import { MarkedText } from './data-text.tsx';
import { welcome } from './store.ts';

/** Until one is chosen, each value is shown in the format that suits it. */
const format = signal<Format | undefined>(undefined);

const NO_ENTRIES: EntryPage = { entries: [], first: 0 };

/** A change that is being prepared. It replaces only what `context` had seen when it began. */
type Draft = { readonly context: string } & (
  | { readonly type: 'edit'; readonly bytes: Uint8Array; readonly hadExpiry: boolean }
  | { readonly type: 'delete' }
);

export const OpenKey = (props: {
  readonly name: KeyName;
  readonly onCreatedOrDeleted: () => void;
}) => {
  const { name } = props;
  const [starts, setStarts] = useState<readonly string[]>([]);
  const start = starts.at(-1);
  const [sought, setSought] = useState<string | undefined>(undefined);
  const live = useLive<KeyResult>({ type: 'key', ...name, start, sought });
  const { version = '', result, trouble, atMs = 0, isStale } = live;
  const [draft, setDraft] = useState<Draft | undefined>(undefined);
  const [refusal, setRefusal] = useState<string | undefined>(undefined);
  const [isWriting, setIsWriting] = useState(false);
  const body = useRef<HTMLDivElement>(null);
  const { mayFault: mayWrite = false, valuesShown = false } = welcome.value ?? {};
  const { sizes = [], values, strongVersion, context = '' } = result ?? {};
  const { summary, collection, ttlMs } = result ?? {};
  const isFound = result?.state === 'found';
  // A collection ends with its last entry. Its form stays, with what has been typed into it.
  const listed = useRef<CollectionType | undefined>(undefined);
  if (isFound) listed.current = result.page && collection;
  const listedType = listed.current;
  const page = result?.page ?? (listedType && NO_ENTRIES);
  const isTyped = collection !== undefined || summary === 'counter';
  const [codec, chooseCodec] = useCodec(result);
  const begin = (next: Draft | undefined): void => {
    setDraft(next);
    setRefusal(undefined);
    // The button that has the focus is about to go.
    body.current?.focus();
  };
  const edit = (bytes: Uint8Array): void =>
    begin({ type: 'edit', bytes, context, hadExpiry: isFound && ttlMs !== undefined });
  const write = async (request: DataWrite): Promise<void> => {
    if (isWriting) return;
    setIsWriting(true);
    try {
      await askData(request);
      begin(undefined);
      if (draft?.type === 'delete' || !isFound) props.onCreatedOrDeleted();
    } catch (error) {
      setRefusal((error as Error).message);
    } finally {
      setIsWriting(false);
    }
  };
  const isIdle = mayWrite && result !== undefined && draft === undefined && !isWriting;
  const mayEdit = isIdle && !isTyped && codec !== undefined;
  const hasCodec = isTyped ? listedType !== undefined : valuesShown || mayWrite;
  return (
    <Panel
      name="value"
      title={
        <>
          {name.sort === undefined ? 'Key' : 'Row'}{' '}
          <code title={name.sort}>
            <MarkedText text={result?.label ?? name.sort ?? name.key} />
          </code>{' '}
          {sizes.length > 1 ? <span class="tag siblings">{sizes.length} siblings</span> : null}{' '}
          {summary && <span class="tag">{summary}</span>}{' '}
          {ttlMs !== undefined && (
            <span class="tag">
              <TimeLeft untilMs={atMs + ttlMs} /> left
            </span>
          )}{' '}
          {strongVersion ? <span class="tag">strong, version {strongVersion}</span> : null}{' '}
          {result?.degraded ? <span class="tag slow">too few owners reachable</span> : null}
        </>
      }
      aside={
        <>
          {valuesShown && !isTyped ? (
            <Segments
              all={FORMATS}
              label="show as"
              chosen={format.value}
              choose={(to) => (format.value = to)}
            />
          ) : null}
          {mayEdit ? <button onClick={() => edit(new Uint8Array())}>new value</button> : null}
          {isIdle && isFound ? (
            <button class="danger" onClick={() => begin({ type: 'delete', context })}>
              delete
            </button>
          ) : null}
          <OwnersLink name={name} />
          <button onClick={closeInnermost}>close</button>
        </>
      }
    >
      <div ref={body} tabIndex={-1} class="open-key">
        <Trouble text={trouble} />
        {result && hasCodec && <CodecChoice codec={codec} choose={chooseCodec} />}
        {draft === undefined || draft.context === context || isTyped || isWriting ? null : (
          <p class="note">
            The key has changed since you started editing.{' '}
            {strongVersion
              ? 'A strong key rejects such a write. Cancel, and edit the new value.'
              : draft.type === 'delete'
                ? 'Cancel, and check the newer value before you delete it.'
                : 'The newer value will be kept too.'}
          </p>
        )}
        {draft?.type === 'edit' ? (
          <Editor
            codec={codec ?? 'text'}
            bytes={draft.bytes}
            preferred={format.value ?? 'text'}
            save={(value) =>
              void write({
                type: 'put',
                ...name,
                value,
                context: draft.context,
                hadExpiry: draft.hadExpiry,
              })
            }
            isSaving={isWriting}
            refuse={setRefusal}
            cancel={() => begin(undefined)}
          />
        ) : null}
        {draft?.type === 'delete' ? (
          <p class="data-bar">
            Delete {sizes.length > 1 ? `all ${sizes.length} siblings` : 'this key'}?
            <button
              class="danger"
              onClick={() =>
                void write(
                  collection
                    ? { type: 'clear', ...name }
                    : { type: 'delete', ...name, context: draft.context },
                )
              }
            >
              yes, delete
            </button>
            <button disabled={isWriting} onClick={() => begin(undefined)}>
              cancel
            </button>
          </p>
        ) : null}
        {isWriting ? <p class="muted pad">saving…</p> : <Trouble text={refusal} />}
        {page && (
          <>
            <Entries
              key={listedType}
              type={listedType}
              page={page}
              codec={codec}
              start={start}
              seek={(bytes) => {
                setSought(bytes);
                setStarts([]);
              }}
              change={
                mayWrite && listedType
                  ? (change) =>
                      askData({ type: 'entry', collection: listedType, ...name, ...change })
                  : undefined
              }
            />
            <CursorPager
              starts={starts}
              next={isStale ? undefined : page.next}
              setStarts={setStarts}
            />
          </>
        )}
        {result === undefined ? (
          trouble === undefined && <p class="muted pad">Reading…</p>
        ) : !isFound ? (
          <Empty title={result.state === 'deleted' ? 'Deleted or expired' : 'No value'}>
            One appears here as soon as it is written.
          </Empty>
        ) : collection ? null : (
          <details open={!page}>
            <summary class="pad muted" hidden={!page}>
              as stored
            </summary>
            <div class="values">
              {sizes.map((size, index) => (
                <Sibling
                  title={sizes.length > 1 ? `sibling ${index + 1}` : 'value'}
                  size={size}
                  base64={values?.[index]}
                  codec={isTyped ? 'text' : codec}
                  edit={mayEdit ? edit : undefined}
                  keep={
                    isIdle && sizes.length > 1
                      ? () => void write({ type: 'keep', index, version })
                      : undefined
                  }
                />
              ))}
            </div>
          </details>
        )}
        {valuesShown && mayWrite ? null : (
          <p class="muted pad">
            {valuesShown ? '' : 'Only sizes are shown: values need --show-values. '}
            {mayWrite ? '' : 'Changes from this page need --allow-faults.'}
          </p>
        )}
      </div>
    </Panel>
  );
};

const OwnersLink = ({ name }: { readonly name: KeyName }) => {
  try {
    const key = keyOfName(name);
    const parts = new URLSearchParams({ key: showKey(key), hex: hexOfKey(key) });
    return (
      <a class="button" href={`#ring?${parts}`} title="what each replica holds, in Ring">
        owners
      </a>
    );
  } catch {
    // The panel says what is wrong with the name.
    return null;
  }
};

const Sibling = (props: {
  readonly title: string;
  readonly size: number;
  readonly base64: string | undefined;
  readonly codec: Codec | undefined;
  readonly edit: ((bytes: Uint8Array) => void) | undefined;
  readonly keep: (() => void) | undefined;
}) => {
  const { title, size, base64, codec, edit, keep } = props;
  const bytes = useMemo(() => (base64 === undefined ? undefined : bytesOfBase64(base64)), [base64]);
  const isWhole = bytes?.length === size;
  const wanted = format.value;
  const shown = useMemo(
    () => bytes && shownAs(wanted, codec, bytes, isWhole),
    [bytes, wanted, codec, isWhole],
  );
  return (
    <article aria-label={title}>
      <header>
        <h3>
          {title} <span class="muted">{bytesText(size)}</span>
        </h3>
        {edit && isWhole ? <button onClick={() => edit(bytes)}>edit</button> : null}
        {keep ? <button onClick={keep}>keep only this</button> : null}
      </header>
      {shown?.note === undefined ? null : <p class="muted">{shown.note}</p>}
      {shown === undefined ? null : <pre tabIndex={0}>{shown.text}</pre>}
      {bytes === undefined || isWhole ? null : (
        <p class="muted">
          Showing the first {bytesText(bytes.length)}. <code>coterie get</code> prints the whole
          value.
        </p>
      )}
    </article>
  );
};

type Shown = { readonly text: string; readonly note?: string };

const shownAs = (
  wanted: Format | undefined,
  codec: Codec | undefined,
  bytes: Uint8Array,
  isWhole: boolean,
): Shown => {
  if (wanted === 'hex') return { text: hexDump(bytes) };
  const cbor = isWhole && codec !== 'text' ? cborReadingOf(bytes) : undefined;
  if (cbor && codec) return { text: indentedJson(cbor.text), note: 'Decoded from CBOR.' };
  const shown = shownAsText(wanted, bytes, isWhole);
  if (cbor) return { ...shown, note: `As CBOR: ${cbor.text}` };
  return codec === 'CBOR' ? { ...shown, note: 'Not decoded from CBOR.' } : shown;
};

const shownAsText = (wanted: Format | undefined, bytes: Uint8Array, isWhole: boolean): Shown => {
  const text = textOf(bytes, isWhole ? 'whole' : 'beginning');
  if (text === undefined) return { text: hexDump(bytes), note: 'Not UTF-8, so shown as hex.' };
  if (wanted === 'text') return { text };
  const mayBeJson = isWhole ? isJson(text) : /^\s*[[{]/.test(text);
  if (mayBeJson) return { text: indentedJson(text) };
  return wanted ? { text, note: 'Not JSON, so shown as text.' } : { text };
};
