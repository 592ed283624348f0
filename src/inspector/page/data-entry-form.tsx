/** The form that adds an entry to a collection, or edits one. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { CollectionType } from '../../core/datatypes/content.ts';
import type { EditedEntry, Entry, EntryChange, WriteOutcome } from '../data/data-messages.ts';
import { bytesOfCell, codedColumnOf, typedTextOf } from '../data/entry-text.ts';
import type { Codec, Encoding } from '../data/entry-text.ts';
import { base64Of, bytesOfBase64 } from '../data/value-text.ts';
import { hasEscapes } from './data-store.ts';
import { confirmDiscard, useUnsaved } from './unsaved.ts';

export const COLUMNS = {
  set: ['member'],
  map: ['field', 'value'],
  'sorted-set': ['member', 'score'],
  list: ['element'],
  mergeable: ['item', 'value'],
};

type Cell = {
  readonly text: string;
  /** What is stored, in base64. It is written back until the text is changed. */
  readonly bytes?: string;
  /** The text is only a preview, and cannot be changed. */
  readonly isFixed?: boolean;
};

export type EntryDraft = {
  readonly cells: readonly Cell[];
  readonly edited?: EditedEntry;
  /** The cell whose text is selected when the draft appears. */
  readonly selected?: number | undefined;
  readonly isChanged?: boolean;
};

type Failure = { readonly draft: EntryDraft; readonly reason: string };

export const encodingOf = (type: CollectionType, column: number, codec: Codec): Encoding => {
  if (column === codedColumnOf(type)) return codec;
  return type === 'map' && hasEscapes.value ? 'escaped' : 'text';
};

/** Undefined if the page could not encode the entry's value again. */
export const draftOf = (
  type: CollectionType,
  { cells, bytes: [name, value] }: Entry,
  codec: Codec,
): EntryDraft | undefined => {
  if (typeof name !== 'string' || typeof value !== 'string') return undefined;
  const [nameText, valueText] = [name, value].map((cell, at) =>
    typedTextOf(bytesOfBase64(cell), encodingOf(type, at, codec)),
  );
  if (valueText === undefined) return undefined;
  const first = { text: nameText ?? cells[0]!, bytes: name, isFixed: nameText === undefined };
  return {
    cells: [first, { text: valueText, bytes: value }],
    edited: { name, value },
    selected: 1,
  };
};

const isFilled = (draft: EntryDraft | undefined): boolean =>
  draft?.cells.some(({ text }) => text !== '') === true;

const isUnsaved = (draft: EntryDraft | undefined): boolean =>
  draft?.isChanged === true && isFilled(draft);

export const mayReplace = (draft: EntryDraft | undefined): boolean =>
  !isUnsaved(draft) || confirmDiscard();

/**
 * A submitted entry leaves the form at once, so that the next one can be typed while it is written.
 * Entries are written in order, and each one that fails is listed until it is dismissed or written.
 */
export const EntryForm = (props: {
  readonly type: CollectionType;
  /** Nothing is written until the user has chosen one. */
  readonly codec: Codec | undefined;
  /** Undefined is the blank form. */
  readonly draft: EntryDraft | undefined;
  readonly setDraft: (next: EntryDraft | undefined) => void;
  readonly change: (change: EntryChange) => Promise<WriteOutcome>;
}) => {
  const { type, codec, setDraft, change } = props;
  const columns = COLUMNS[type];
  const draft: EntryDraft = props.draft ?? { cells: columns.map(() => ({ text: '' })) };
  const isReady = isFilled(draft) && codec !== undefined;
  const [failures, setFailures] = useState<ReadonlyMap<string, Failure>>(new Map());
  const [pending, setPending] = useState(0);
  useUnsaved(isUnsaved(draft) || pending > 0 || failures.size > 0);
  const queue = useRef(Promise.resolve());
  const form = useRef<HTMLFormElement>(null);
  const select = (at: number): void => {
    const field = form.current!.querySelectorAll('textarea')[at]!;
    field.focus();
    field.select();
  };
  useLayoutEffect(() => {
    if (draft.selected !== undefined) select(draft.selected);
  }, [props.draft]);
  const report = (name: string, failure: Failure | undefined): void =>
    setFailures((before) => {
      const next = new Map(before);
      if (failure === undefined) next.delete(name);
      else next.set(name, failure);
      return next;
    });
  const write = async (
    action: 'add' | 'prepend',
    encodings: readonly Encoding[],
  ): Promise<void> => {
    const { cells, edited } = draft;
    const name = cells[0]!.text;
    try {
      const bytes = cells.map(
        (cell, at) => cell.bytes ?? base64Of(bytesOfCell(cell.text, encodings[at]!)),
      );
      if ((await change({ action, bytes, edited })) === 'exists') {
        if (!confirm(`${name} exists. Overwrite its ${columns[1]}?`)) {
          return report(name, { draft, reason: 'it exists, and was not overwritten' });
        }
        await change({ action, bytes, edited, overwrites: true });
      }
      report(name, undefined);
    } catch (error) {
      report(name, { draft, reason: (error as Error).message });
    } finally {
      setPending((count) => count - 1);
    }
  };
  const submit = (event: Event, action: 'add' | 'prepend'): void => {
    event.preventDefault();
    if (!isReady) return;
    const encodings = columns.map((_, at) => encodingOf(type, at, codec));
    setDraft(undefined);
    select(0);
    setPending((count) => count + 1);
    queue.current = queue.current.then(() => write(action, encodings));
  };
  const setText = (at: number, text: string): void => {
    const cells = draft.cells.with(at, { text });
    setDraft({ ...draft, cells, selected: undefined, isChanged: true });
  };
  const editAgain = (name: string, failed: EntryDraft): void => {
    if (!mayReplace(draft)) return;
    report(name, undefined);
    setDraft({ ...failed, selected: columns.length - 1 });
  };
  return (
    <>
      <form ref={form} class="data-bar entry-form" onSubmit={(event) => submit(event, 'add')}>
        {draft.cells.map(({ text, isFixed = false }, at) => (
          <>
            {codec === 'CBOR' && at === codedColumnOf(type) && <span class="tag">as JSON</span>}
            <textarea
              class="filter"
              rows={1}
              spellcheck={false}
              placeholder={`new ${columns[at]}`}
              aria-label={columns[at]}
              readOnly={isFixed}
              value={text}
              onInput={(event) => setText(at, event.currentTarget.value)}
              onKeyDown={(event) => {
                if (event.key === 'Enter' && !event.shiftKey && !event.isComposing)
                  submit(event, 'add');
              }}
            />
          </>
        ))}
        <button class="primary" disabled={!isReady}>
          {type === 'list' ? 'append' : type === 'set' ? 'add' : 'set'}
        </button>
        {type === 'list' && (
          <button disabled={!isReady} onClick={(event) => submit(event, 'prepend')}>
            prepend
          </button>
        )}
        {draft.edited !== undefined && (
          <button type="button" onClick={() => setDraft(undefined)}>
            cancel
          </button>
        )}
        <span class="muted" style={{ visibility: pending > 0 ? 'visible' : 'hidden' }}>
          saving…
        </span>
      </form>
      {[...failures].map(([name, failure]) => (
        <p class="note failed" role="alert">
          {failure.draft.cells.map(({ text }) => text).join(' = ')}: {failure.reason}{' '}
          <button onClick={() => editAgain(name, failure.draft)}>edit again</button>{' '}
          <button onClick={() => report(name, undefined)}>dismiss</button>
        </p>
      ))}
    </>
  );
};
