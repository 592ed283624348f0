/** The tree of keys and groups in the Data view. */
import { signal } from '@preact/signals';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { DATABASE_COUNT } from '../../core/base/databases.ts';
import type { SearchResult, TreeRow } from '../data/data-messages.ts';
import { Empty, Panel } from './bits.tsx';
import { Choice, NameField, Pager, TimeLeft, Trouble } from './data-bits.tsx';
import { escapedOf, goTo, hasEscapes, openOnly, place, typedOf, useLive } from './data-store.ts';
import { MarkedText } from './data-text.tsx';

/** Counts scans, since the same prefix may find other keys now. */
const turn = signal(0);
const TOP = { batches: 1, page: 0, open: [] as readonly string[] };

export const scanAgain = (): void => {
  turn.value += 1;
};

const REFRESH_MS_MIN = 1000;
const REFRESH_MS_MAX = 3_600_000;
const RETRY_MS = 2000;

/** When a result is asked for again: soon after a failure, and before a TTL that may be renewed ends. */
const refreshMsOf = ({ rows, failure }: SearchResult): number => {
  if (failure !== undefined || rows.some(({ type }) => type === 'unreadable')) return RETRY_MS;
  const halves = rows.map(({ ttlMs = Infinity }) => ttlMs / 2);
  return Math.max(REFRESH_MS_MIN, Math.min(REFRESH_MS_MAX, ...halves));
};

export const Tree = () => {
  const { find = '', db = '0' } = place.value;
  const [typed, setTyped] = useState('');
  const [shown, setShown] = useState(TOP);
  const [refresh, setRefresh] = useState(0);
  // A later effect would erase what is typed right after Enter.
  useLayoutEffect(() => {
    setTyped(typedOf(find));
    setShown(TOP);
  }, [find, db]);
  // The node keeps its scan, which would be outdated at the next visit.
  useEffect(() => scanAgain, []);
  const {
    result,
    trouble,
    atMs = 0,
  } = useLive<SearchResult>({
    type: 'search',
    prefix: find,
    database: Number(db),
    turn: turn.value,
    refresh,
    ...shown,
  });
  useEffect(() => {
    const timer = result && setTimeout(() => setRefresh((n) => n + 1), refreshMsOf(result));
    return () => clearTimeout(timer);
  }, [result]);
  const { rows = [], page = 0, pages = 1, found = 0, dropped = 0, progress = 0 } = result ?? {};
  const { open, batches } = shown;
  const choose = (kind: TreeRow['kind'], name: string): void => {
    if (kind !== 'folder') return openOnly({ [kind]: name });
    setShown({
      batches,
      page,
      open: open.includes(name) ? open.filter((each) => each !== name) : [...open, name],
    });
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    goTo({ ...place.value, find: escapedOf(typed) || undefined });
    scanAgain();
  };
  return (
    <Panel
      name="search"
      title="Keys and groups"
      aside={
        <>
          <span class="muted" role="status">
            {found.toLocaleString('en')} found
            {progress < 1 && `, ${Math.floor(100 * progress)} % scanned`}
          </span>
          {result?.state === 'paused' && (
            <button onClick={() => setShown({ ...shown, batches: batches + 1 })}>scan more</button>
          )}
        </>
      }
    >
      <form class="data-bar" onSubmit={submit}>
        <NameField label="prefix or name" typed={typed} setTyped={setTyped} />
        <select
          aria-label="database"
          value={db}
          onChange={({ currentTarget }) => {
            goTo({ find, db: currentTarget.value });
            currentTarget.value = place.value.db ?? '0';
          }}
        >
          {Array.from({ length: DATABASE_COUNT }, (_, each) => (
            <option value={each}>db {each}</option>
          ))}
        </select>
        <button class="primary">find</button>
        {(['key', 'group'] as const).map((kind) => (
          <button
            type="button"
            disabled={typed === '' || (kind === 'group' && db !== '0')}
            onClick={() => choose(kind, escapedOf(typed))}
          >
            open as {kind}
          </button>
        ))}
        <label title="In the names that you type, \xff is a byte and \\ a backslash.">
          <input
            type="checkbox"
            checked={hasEscapes.value}
            onChange={({ currentTarget }) => (hasEscapes.value = currentTarget.checked)}
          />{' '}
          escapes
        </label>
      </form>
      <Trouble text={trouble ?? result?.failure} />
      {dropped > 0 && <p class="note">The first {dropped} names are no longer listed.</p>}
      {progress === 1 && found === 0 ? (
        <Empty title={find === '' ? 'This database is empty' : 'Nothing matches that'}>
          {find.includes('*') || find === '' ? null : `To look inside names, find *${find}*`}
        </Empty>
      ) : (
        <div class="scroll tall" key={page}>
          <table class="rows" aria-label="keys and groups">
            <thead>
              <tr>
                <th>name</th>
                <th>type</th>
                <th class="number">size</th>
                <th class="number">time left</th>
              </tr>
            </thead>
            <tbody>
              {rows.map(({ name, kind, depth, count, type, size, ttlMs }) => (
                <Choice
                  key={kind + name}
                  isOpen={kind !== 'folder' && name === place.value[kind]}
                  open={() => choose(kind, name)}
                >
                  <td class="key" style={{ paddingLeft: `${10 + 16 * depth}px` }}>
                    {kind === 'folder' ? (
                      <b>
                        {open.includes(name) ? '▾' : '▸'} <MarkedText text={name} />
                      </b>
                    ) : (
                      <MarkedText text={name} />
                    )}
                  </td>
                  <td class="muted">{kind === 'group' ? kind : type}</td>
                  <td class="number">{count ? `${count.toLocaleString('en')} keys` : size}</td>
                  <td class="number">
                    {ttlMs !== undefined && <TimeLeft untilMs={atMs + ttlMs} />}
                  </td>
                </Choice>
              ))}
            </tbody>
          </table>
        </div>
      )}
      <Pager
        page={page}
        hasNext={page + 1 < pages}
        turnTo={(to) => setShown({ ...shown, page: to })}
      />
    </Panel>
  );
};
