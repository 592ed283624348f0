/** The form that adds an entry to a collection, or edits one. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { CollectionType } from '../../core/datatypes/content.ts';
import type { EditedEntry, Entry, EntryChange, WriteOutcome } from '../data/data-messages.ts';
import { bytesOfCell, typedCellOf } from '../data/entry-text.ts';
import type { Encoding, TypedCell } from '../data/entry-text.ts';
import { base64Of, bytesOfBase64 } from '../data/value-text.ts';
import { useUnsaved } from './unsaved.ts';

export const COLUMNS = {
  set: ['member'],
  map: ['field', 'value'],
  'sorted-set': ['member', 'score'],
  list: ['element'],
  mergeable: ['item', 'value'],
};

/** A cell with `fixedBytes` shows only a preview, and cannot be changed. */
type Cell = TypedCell & { readonly fixedBytes?: string };

export type EntryDraft = {
  readonly cells: readonly Cell[];
  readonly edited?: EditedEntry;
  /** The cell whose text is selected when the draft appears. */
  readonly selected?: number | undefined;
  readonly isChanged?: boolean;
};

export const encodingOf = (type: CollectionType, column: number): Encoding =>
  type === 'map' && column === 0 ? 'name' : 'text';

/** Undefined if the page could not encode the entry's value again. */
export const draftOf = (type: CollectionType, { cells, bytes }: Entry): EntryDraft | undefined => {
  const [name, value] = bytes.map((cell, at) =>
    cell === null ? undefined : typedCellOf(bytesOfBase64(cell), encodingOf(type, at)),
  );
  if (bytes[0] === null || value === undefined) return undefined;
  const edited = { name: bytes[0]!, value: bytes[1]! };
  const first = name ?? { text: cells[0]!, encoding: 'text', fixedBytes: edited.name };
  return { cells: [first, value], edited, selected: 1 };
};

const isFilled = (draft: EntryDraft | undefined): boolean =>
  draft?.cells.some(({ text }) => text !== '') === true;

export const isUnsaved = (draft: EntryDraft | undefined): boolean =>
  draft?.isChanged === true && isFilled(draft);

/**
 * A submitted entry leaves the form at once, so that the next one can be typed while it is written.
 * Entries are written in order, and each one that fails is listed until it is dismissed or written.
 */
export const EntryForm = (props: {
  readonly type: CollectionType;
  /** Undefined is the blank form. */
  readonly draft: EntryDraft | undefined;
  readonly setDraft: (next: (now: EntryDraft | undefined) => EntryDraft | undefined) => void;
  readonly change: (change: EntryChange) => Promise<WriteOutcome>;
}) => {
  const { type, setDraft, change } = props;
  const columns = COLUMNS[type];
  const draft: EntryDraft = props.draft ?? {
    cells: columns.map((_, at) => ({ text: '', encoding: encodingOf(type, at) })),
  };
  const [failures, setFailures] = useState<ReadonlyMap<string, string>>(new Map());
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
  const report = (name: string, failure: string | undefined): void =>
    setFailures((before) => {
      const next = new Map(before);
      if (failure === undefined) next.delete(name);
      else next.set(name, failure);
      return next;
    });
  const write = async (action: 'add' | 'prepend'): Promise<void> => {
    const { cells, edited } = draft;
    const name = cells[0]!.text;
    const restore = (): void =>
      setDraft((now) => (isFilled(now) ? now : { ...draft, selected: cells.length - 1 }));
    try {
      const bytes = cells.map((cell) => cell.fixedBytes ?? base64Of(bytesOfCell(cell)));
      if ((await change({ action, bytes, edited })) === 'exists') {
        if (!confirm(`${name} exists. Overwrite its ${columns[1]}?`)) return restore();
        await change({ action, bytes, edited, overwrites: true });
      }
      report(name, undefined);
    } catch (error) {
      report(name, `${cells.map(({ text }) => text).join(' = ')}: ${(error as Error).message}`);
      restore();
    } finally {
      setPending((count) => count - 1);
    }
  };
  const submit = (event: Event, action: 'add' | 'prepend'): void => {
    event.preventDefault();
    if (!isFilled(draft)) return;
    setDraft(() => undefined);
    select(0);
    setPending((count) => count + 1);
    queue.current = queue.current.then(() => write(action));
  };
  const setText = (at: number, text: string): void => {
    const cells = draft.cells.with(at, { ...draft.cells[at]!, text });
    setDraft(() => ({ ...draft, cells, selected: undefined, isChanged: true }));
  };
  return (
    <>
      <form ref={form} class="data-bar entry-form" onSubmit={(event) => submit(event, 'add')}>
        {draft.cells.map(({ text, encoding, fixedBytes }, at) => (
          <>
            {encoding === 'CBOR' && <span class="tag">CBOR</span>}
            <textarea
              class="filter"
              rows={1}
              spellcheck={false}
              placeholder={`new ${columns[at]}`}
              aria-label={columns[at]}
              readOnly={fixedBytes !== undefined}
              value={text}
              onInput={(event) => setText(at, event.currentTarget.value)}
              onKeyDown={(event) => {
                if (event.key === 'Enter' && !event.shiftKey && !event.isComposing)
                  submit(event, 'add');
              }}
            />
          </>
        ))}
        <button class="primary" disabled={!isFilled(draft)}>
          {type === 'list' ? 'append' : type === 'set' ? 'add' : 'set'}
        </button>
        {type === 'list' && (
          <button disabled={!isFilled(draft)} onClick={(event) => submit(event, 'prepend')}>
            prepend
          </button>
        )}
        {draft.edited !== undefined && (
          <button type="button" onClick={() => setDraft(() => undefined)}>
            cancel
          </button>
        )}
        <span class="muted" style={{ visibility: pending > 0 ? 'visible' : 'hidden' }}>
          saving…
        </span>
      </form>
      {[...failures].map(([name, failure]) => (
        <p class="note failed" role="alert">
          {failure} <button onClick={() => report(name, undefined)}>dismiss</button>
        </p>
      ))}
    </>
  );
};
