/** One page of a collection or of a mergeable value, and the form that changes a collection. */
import { useRef, useState } from 'preact/hooks';
import type { CollectionType } from '../../core/datatypes/content.ts';
import type { EntryChange, EntryPage } from '../data/data-messages.ts';

const COLUMNS = {
  set: ['member'],
  map: ['field', 'value'],
  'sorted-set': ['member', 'score'],
  list: ['element'],
  mergeable: ['item', 'value'],
};

export const Entries = (props: {
  readonly type: CollectionType | 'mergeable';
  readonly page: EntryPage;
  /** Resolves to whether the change was applied. Undefined where none is allowed. */
  readonly change: ((change: EntryChange) => Promise<boolean>) | undefined;
}) => {
  const { type, page, change } = props;
  const columns = COLUMNS[type];
  const isOrdered = type === 'list' || type === 'sorted-set';
  const [typed, setTyped] = useState<readonly string[]>(['', '']);
  const secondField = useRef<HTMLInputElement>(null);
  const add = async (event: Event, action: 'add' | 'prepend'): Promise<void> => {
    event.preventDefault();
    if (await change?.({ action, cells: typed })) setTyped(['', '']);
  };
  const edit = (cells: readonly string[]): void => {
    setTyped(cells);
    secondField.current?.focus();
  };
  const isBlank = typed.join('') === '';
  return (
    <>
      {change && (
        <form class="data-bar" onSubmit={(event) => void add(event, 'add')}>
          {columns.map((column, at) => (
            <input
              ref={at === 1 ? secondField : null}
              class="filter"
              placeholder={column}
              aria-label={column}
              value={typed[at]}
              onInput={(event) => setTyped(typed.with(at, event.currentTarget.value))}
            />
          ))}
          <button class="primary" disabled={isBlank}>
            {type === 'list' ? 'append' : type === 'set' ? 'add' : 'set'}
          </button>
          {type === 'list' && (
            <button disabled={isBlank} onClick={(event) => void add(event, 'prepend')}>
              prepend
            </button>
          )}
        </form>
      )}
      <div class="scroll tall" tabIndex={0}>
        <table class="rows entries">
          <thead>
            <tr>
              {isOrdered && <th>#</th>}
              {columns.map((column) => (
                <th>{column}</th>
              ))}
              {change && <th class="number">change</th>}
            </tr>
          </thead>
          <tbody>
            {page.entries.map(({ cells, cutFrom }, at) => (
              <tr>
                {isOrdered && <td class="muted">{page.first + at}</td>}
                {cells.map((cell) => (
                  <td class="key">{cell || <i class="muted">empty</i>}</td>
                ))}
                {change && (
                  <td class="number">
                    {cells.length > 1 && (
                      <button disabled={cutFrom !== undefined} onClick={() => edit(cells)}>
                        edit
                      </button>
                    )}{' '}
                    <button
                      class="danger"
                      disabled={cutFrom === 0}
                      onClick={() => {
                        // The rows are live, so another one may have moved under the pointer.
                        if (confirm(`Remove ${cells[0]}?`))
                          void change({ action: 'remove', cells, index: page.first + at });
                      }}
                    >
                      remove
                    </button>
                  </td>
                )}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
};
