/** The Data view: keys and groups by prefix, and beside them the open group and the open key. */
import { useState } from 'preact/hooks';
import { bytesText } from '../../core/base/bytes-text.ts';
import type { RowsResult } from '../data/data-messages.ts';
import { Empty, Panel } from './bits.tsx';
import { Choice, CursorPager, NameField, Trouble } from './data-bits.tsx';
import { OpenKey } from './data-key.tsx';
import { escapedOf, goTo, openKeyOf, openOnly, place, useLive } from './data-store.ts';
import { MarkedText } from './data-text.tsx';
import { Tree, scanAgain } from './data-tree.tsx';
import { isGuest, recording } from './store.ts';
import { KeysHidden } from './token.tsx';

export const Data = () => {
  if (recording.value !== undefined) {
    return <Empty title="A recording holds no data">This view needs a live cluster.</Empty>;
  }
  if (isGuest.value) return <KeysHidden />;
  const { key, group } = place.value;
  const name = openKeyOf(place.value);
  const searchAgain = (): void => {
    if (group === undefined) scanAgain();
  };
  return (
    <div class="split has-detail data-view">
      <Tree />
      <div class="column">
        {group === undefined ? null : <Group key={group} group={group} />}
        {name === undefined ? null : (
          <OpenKey key={JSON.stringify(name)} name={name} onCreatedOrDeleted={searchAgain} />
        )}
        {(group ?? key) === undefined ? (
          <Panel title="Nothing is open">
            <Empty title="Choose a key or a group">
              Or type its whole name and open it, also one that does not exist yet. With “escapes”,{' '}
              <code>\xff</code> is a byte that is not text.
            </Empty>
          </Panel>
        ) : null}
      </div>
    </div>
  );
};

const Group = ({ group }: { readonly group: string }) => {
  const [typed, setTyped] = useState('');
  const [{ prefix, reverse, starts }, setPaging] = useState({
    prefix: '',
    reverse: false,
    starts: [] as readonly string[],
  });
  const start = starts.at(-1);
  const { result, trouble, isStale } = useLive<RowsResult>({
    type: 'rows',
    group,
    prefix,
    reverse,
    start,
  });
  const next = isStale ? undefined : result?.next;
  const turnTo = (to: readonly string[]): void => setPaging({ prefix, reverse, starts: to });
  const open = (sort: string): void => goTo({ ...place.value, sort });
  const submit = (event: Event): void => {
    event.preventDefault();
    setPaging({ prefix: escapedOf(typed), reverse, starts: [] });
  };
  return (
    <Panel
      name="group"
      title={
        <>
          Group <code>{group}</code>
        </>
      }
      aside={<button onClick={() => openOnly({})}>close</button>}
    >
      <form class="data-bar" onSubmit={submit}>
        <NameField label="prefix or sort key" typed={typed} setTyped={setTyped} />
        <button>filter</button>
        <button type="button" onClick={() => open(escapedOf(typed))}>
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
        <Rows key={start} rows={result.rows} open={open} />
      )}
      <CursorPager starts={starts} next={next} setStarts={turnTo} />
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
            <td class="key" title={sort}>
              {label ?? (sort === '' ? <i class="muted">empty</i> : <MarkedText text={sort} />)}
            </td>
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
