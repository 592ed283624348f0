/** The Data view: keys and groups by prefix, and beside them the open group and the open key. */
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { bytesText } from '../../core/base/bytes-text.ts';
import { FOUND_MAX } from '../data/data-messages.ts';
import type { RowsResult, SearchResult } from '../data/data-messages.ts';
import { Empty, Panel, moveFocus } from './bits.tsx';
import { OpenKey, Trouble } from './data-key.tsx';
import { openKeyOf, place, useLive } from './data-store.ts';
import { isGuest, recording } from './store.ts';
import { KeysHidden } from './token.tsx';

/** Counts searches, since the same prefix may find other keys now. */
const turn = signal(0);

export const Data = () => {
  if (recording.value !== undefined) {
    return <Empty title="A recording holds no data">This view needs a live cluster.</Empty>;
  }
  if (isGuest.value) return <KeysHidden />;
  const { key, group } = place.value;
  const name = openKeyOf(place.value);
  const searchAgain = (): void => {
    if (group === undefined) turn.value += 1;
  };
  return (
    <div class="split has-detail">
      <Search />
      <div class="column">
        {group === undefined ? null : <Group key={group} group={group} />}
        {name === undefined ? null : (
          <OpenKey key={JSON.stringify(name)} name={name} onCreatedOrDeleted={searchAgain} />
        )}
        {(group ?? key) === undefined ? (
          <Panel title="Nothing is open">
            <Empty title="Choose a key or a group">
              Or type its whole name and open it, also one that does not exist yet. Write a byte
              that is not text as <code>\xff</code>.
            </Empty>
          </Panel>
        ) : null}
      </div>
    </div>
  );
};

const Choice = (props: {
  readonly isOpen: boolean;
  readonly open: () => void;
  readonly children: ComponentChildren;
}) => (
  <tr
    tabIndex={0}
    aria-selected={props.isOpen}
    onClick={props.open}
    onKeyDown={(event) => (event.key === 'Enter' ? props.open() : moveFocus(event))}
  >
    {props.children}
  </tr>
);

/** The down arrow leads from a field to the first row of its panel. */
const intoRows = (event: KeyboardEvent): void => {
  if (event.key !== 'ArrowDown') return;
  event.preventDefault();
  const panel = (event.currentTarget as HTMLElement).closest('.panel');
  panel?.querySelector<HTMLElement>('tbody tr')?.focus();
};

const collator = new Intl.Collator('en', { numeric: true });

const Search = () => {
  const { find = '', key, group } = place.value;
  const [typed, setTyped] = useState(find);
  useEffect(() => setTyped(find), [find]);
  const { result, trouble } = useLive<SearchResult>(
    { type: 'search', prefix: find, turn: turn.value },
    ({ state }) => state !== 'searching',
  );
  const found = (result?.found ?? []).toSorted((a, b) => collator.compare(a.name, b.name));
  const open = (kind: 'key' | 'group', name: string): void => {
    place.value = { find: place.value.find, [kind]: name };
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    place.value = { ...place.value, find: typed === '' ? undefined : typed };
    turn.value += 1;
  };
  return (
    <Panel
      name="search"
      title="Keys and groups"
      aside={
        <span class="muted" role="status">
          {trouble === undefined ? progressText(result) : 'incomplete'}
        </span>
      }
    >
      <form class="data-bar" onSubmit={submit}>
        <input
          class="filter"
          type="search"
          placeholder="prefix or name   /"
          aria-label="prefix or name"
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
          onKeyDown={intoRows}
        />
        <button class="primary">find</button>
        {(['key', 'group'] as const).map((kind) => (
          <button type="button" disabled={typed === ''} onClick={() => open(kind, typed)}>
            open as {kind}
          </button>
        ))}
      </form>
      <Trouble text={trouble} />
      {result?.state === 'full' ? (
        <p class="note">There are more than these. A longer prefix finds the others.</p>
      ) : null}
      {result?.state === 'complete' && found.length === 0 ? (
        <Empty title={find === '' ? 'The store is empty' : 'Nothing begins with that'} />
      ) : null}
      <div class="scroll tall">
        <table class="rows" aria-label="keys and groups">
          <tbody>
            {found.map(({ name, kind }) => (
              <Choice
                key={`${kind} ${name}`}
                isOpen={name === (kind === 'key' ? key : group)}
                open={() => open(kind, name)}
              >
                <td class="key" title={name}>
                  {name}
                </td>
                <td>{kind === 'group' ? <span class="tag">group</span> : null}</td>
              </Choice>
            ))}
          </tbody>
        </table>
      </div>
    </Panel>
  );
};

const progressText = (result: SearchResult | undefined): string => {
  if (result?.state === 'complete') return `${result.found.length} found`;
  if (result?.state === 'full') return `stopped at ${FOUND_MAX}`;
  return `searching… ${Math.floor(100 * (result?.progress ?? 0))} %`;
};

const Group = ({ group }: { readonly group: string }) => {
  const [typed, setTyped] = useState('');
  const [{ prefix, reverse, starts }, setPaging] = useState({
    prefix: '',
    reverse: false,
    /** Where each page after the first begins, up to the one that is shown. */
    starts: [] as readonly string[],
  });
  const start = starts.at(-1);
  const { result, trouble } = useLive<RowsResult>({ type: 'rows', group, prefix, reverse, start });
  const next = result?.next;
  const turnTo = (to: readonly string[]): void => setPaging({ prefix, reverse, starts: to });
  const open = (sort: string): void => {
    place.value = { ...place.value, sort };
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    setPaging({ prefix: typed, reverse, starts: [] });
  };
  // A disabled button would lose the focus while the next page loads.
  return (
    <Panel
      name="group"
      title={
        <>
          Group <code>{group}</code>
        </>
      }
      aside={
        <>
          <button aria-disabled={start === undefined} onClick={() => turnTo(starts.slice(0, -1))}>
            previous
          </button>
          <span class="muted">page {starts.length + 1}</span>
          <button
            aria-disabled={next === undefined}
            onClick={() => next !== undefined && turnTo([...starts, next])}
          >
            next
          </button>
          <button onClick={() => (place.value = { find: place.value.find })}>close</button>
        </>
      }
    >
      <form class="data-bar" onSubmit={submit}>
        <input
          class="filter"
          type="search"
          placeholder="prefix or sort key"
          aria-label="prefix or sort key"
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
          onKeyDown={intoRows}
        />
        <button>filter</button>
        <button type="button" onClick={() => open(typed)}>
          open as row
        </button>
        <label>
          <input
            type="checkbox"
            checked={reverse}
            onChange={() => setPaging({ prefix, reverse: !reverse, starts: [] })}
          />{' '}
          last first
        </label>
      </form>
      <Trouble text={trouble} />
      {result === undefined ? (
        trouble === undefined && <p class="muted pad">Reading…</p>
      ) : result.rows.length === 0 ? (
        <Empty title="No rows">New ones appear as they are written.</Empty>
      ) : (
        <Rows rows={result.rows} open={open} />
      )}
    </Panel>
  );
};

const Rows = (props: {
  readonly rows: RowsResult['rows'];
  readonly open: (sort: string) => void;
}) => (
  <div class={`scroll ${place.value.sort === undefined ? 'tall' : 'short'}`}>
    <table class="rows group-rows">
      <thead>
        <tr>
          <th>sort key</th>
          <th>value</th>
          <th class="number">size</th>
        </tr>
      </thead>
      <tbody>
        {props.rows.map(({ sort, label, sizes, typed, text }) => (
          <Choice key={sort} isOpen={sort === place.value.sort} open={() => props.open(sort)}>
            <td title={sort}>{label ?? (sort === '' ? <i class="muted">empty</i> : sort)}</td>
            <td>
              {sizes.length > 1 ? <span class="tag siblings">{sizes.length} siblings</span> : null}{' '}
              {typed === undefined ? null : <span class="tag">{typed}</span>}{' '}
              {text ?? <i class="muted">hidden</i>}
            </td>
            <td class="number">{bytesText(sizes.reduce((sum, each) => sum + each))}</td>
          </Choice>
        ))}
      </tbody>
    </table>
  </div>
);
