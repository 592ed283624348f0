/** One page of a collection or of a mergeable value, with the forms that search and change it. */
import { useEffect, useState } from 'preact/hooks';
import type { CollectionType } from '../../core/datatypes/content.ts';
import type { Entry, EntryChange, EntryPage, WriteOutcome } from '../data/data-messages.ts';
import { bytesOfCell, codedColumnOf } from '../data/entry-text.ts';
import type { Codec, Encoding } from '../data/entry-text.ts';
import { base64Of, bytesOfBase64 } from '../data/value-text.ts';
import { NameField, Trouble } from './data-bits.tsx';
import { COLUMNS, EntryForm, draftOf, encodingOf, mayReplace } from './data-entry-form.tsx';
import type { EntryDraft } from './data-entry-form.tsx';
import { MarkedBytes } from './data-text.tsx';

export const Entries = (props: {
  /** Undefined for a mergeable value. */
  readonly type: CollectionType | undefined;
  readonly page: EntryPage;
  /** Undefined until the user has chosen. Entries are then shown both ways. */
  readonly codec: Codec | undefined;
  /** Names the page, so that another one is shown from its top. */
  readonly start: string | undefined;
  /** Lists only the field or member with these bytes, or again all of them. */
  readonly seek: (base64: string | undefined) => void;
  /** Undefined where no change is allowed. */
  readonly change: ((change: EntryChange) => Promise<WriteOutcome>) | undefined;
}) => {
  const { type, page, codec, change } = props;
  const columns = COLUMNS[type ?? 'mergeable'];
  const isOrdered = type === 'list' || type === 'sorted-set';
  const [draft, setDraft] = useState<EntryDraft | undefined>(undefined);
  const [refusal, setRefusal] = useState<string | undefined>(undefined);
  const edit = (next: EntryDraft | undefined): void => {
    if (mayReplace(draft)) setDraft(next);
  };
  const remove = ({ cells, bytes, cbor }: Entry, index: number): void => {
    const name = (codec === 'CBOR' && type !== 'map' && cbor?.text) || cells[0];
    // The rows are live, so another one may have moved under the pointer.
    if (!confirm(`Remove ${name}?`)) return;
    setRefusal(undefined);
    change?.({ action: 'remove', bytes: [bytes[0]!], index }).catch((error: Error) =>
      setRefusal(error.message),
    );
  };
  return (
    <>
      {type && type !== 'list' && (codec || type === 'map') && (
        <Lookup
          encoding={encodingOf(type, 0, codec ?? 'text')}
          seek={props.seek}
          refuse={setRefusal}
        />
      )}
      {type && change && (
        <EntryForm type={type} codec={codec} draft={draft} setDraft={setDraft} change={change} />
      )}
      <Trouble text={refusal} />
      <div class="scroll tall" tabIndex={0} key={props.start}>
        <table class="rows entries">
          <thead>
            <tr>
              {isOrdered && <th>#</th>}
              {columns.map((column) => (
                <th>{column}</th>
              ))}
              {change && <th class="number">{columns.length > 1 ? 'change' : 'remove'}</th>}
            </tr>
          </thead>
          <tbody>
            {page.entries.map((entry, at) => (
              <tr>
                {isOrdered && <td class="muted">{page.first + at}</td>}
                {entry.cells.map((_, column) => (
                  <td class="key">
                    {type && column === codedColumnOf(type) ? (
                      <CodedCell entry={entry} column={column} codec={codec} />
                    ) : (
                      <TextCell entry={entry} column={column} />
                    )}
                  </td>
                ))}
                {type && change && (
                  <td class="number">
                    {columns.length > 1 && (
                      <EditButton draft={codec && draftOf(type, entry, codec)} edit={edit} />
                    )}{' '}
                    <button
                      class="danger"
                      disabled={entry.bytes[0] === null}
                      onClick={() => remove(entry, page.first + at)}
                    >
                      remove
                    </button>
                  </td>
                )}
              </tr>
            ))}
          </tbody>
        </table>
        {page.entries.length === 0 && <p class="muted pad">No {columns[0]} found.</p>}
      </div>
    </>
  );
};

type CellProps = { readonly entry: Entry; readonly column: number };

const TextCell = ({ entry, column }: CellProps) => {
  const base64 = entry.bytes[column]!;
  if (base64 === '') return <i class="muted">empty</i>;
  return base64 === null ? (
    <>{entry.cells[column]}</>
  ) : (
    <MarkedBytes bytes={bytesOfBase64(base64)} />
  );
};

const CodedCell = ({ codec, ...cell }: CellProps & { readonly codec: Codec | undefined }) => {
  const { cbor } = cell.entry;
  if (codec === 'CBOR' && cbor) return <>{cbor.text}</>;
  return (
    <>
      <TextCell {...cell} />
      {codec === 'CBOR' && <span class="tag slow">not CBOR</span>}
      {codec === undefined && cbor && <div class="muted">as CBOR: {cbor.text}</div>}
    </>
  );
};

const EditButton = (props: {
  readonly draft: EntryDraft | undefined;
  readonly edit: (draft: EntryDraft | undefined) => void;
}) => (
  <button
    disabled={props.draft === undefined}
    title={props.draft ? undefined : 'only text, or plain JSON data as CBOR, up to 2 KiB'}
    onClick={() => props.edit(props.draft)}
  >
    edit
  </button>
);

const Lookup = (props: {
  readonly encoding: Encoding;
  readonly seek: (base64: string | undefined) => void;
  readonly refuse: (reason: string | undefined) => void;
}) => {
  const { encoding, seek, refuse } = props;
  const [typed, setTyped] = useState('');
  // The box is empty when it appears again.
  useEffect(() => () => seek(undefined), []);
  const lookUp = (text: string): void => {
    refuse(undefined);
    try {
      seek(text === '' ? undefined : base64Of(bytesOfCell(text, encoding)));
    } catch (error) {
      refuse((error as Error).message);
    }
  };
  return (
    <form
      class="data-bar"
      onSubmit={(event) => {
        event.preventDefault();
        lookUp(typed);
      }}
    >
      <NameField
        label="whole name to look up"
        typed={typed}
        setTyped={(text) => {
          setTyped(text);
          if (text === '') lookUp('');
        }}
      />
      <button>look up</button>
    </form>
  );
};
