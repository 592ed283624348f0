/** Partitions and their owners, what nodes believe of each other, and where one key lives. */
import type { HotKey } from '../data/records.ts';
import { Empty, Health, NodeName, Panel } from './bits.tsx';
import { KeyDetail, lookUp, looked, typed } from './key.tsx';
import { RecordedMoment } from './moment.tsx';
import { Legend, Moves, RingDrawing } from './ring-drawing.tsx';
import { isSilent, memberIds, nodes, recording, ring, welcome } from './store.ts';

export const Ring = () => {
  if (recording.value !== undefined) {
    return <RecordedMoment />;
  }
  const picture = ring.value;
  if (picture === undefined) {
    return (
      <Empty title="No ring yet">
        The node that serves this page has not sent its ring: is it joining?
      </Empty>
    );
  }
  return (
    <div class="split ring-view">
      <Panel
        name="ring"
        title={`${picture.owners.length} partitions, N = ${picture.n}`}
        aside={
          <form
            class="key-form"
            onSubmit={(event) => {
              event.preventDefault();
              const { key, hex } = looked.value ?? {};
              void lookUp(typed.value, typed.value === key ? hex : undefined);
            }}
          >
            <input
              class="filter"
              type="search"
              placeholder="type a key, Enter   /"
              aria-label="key to look up"
              value={typed.value}
              onInput={(event) => {
                typed.value = event.currentTarget.value;
                if (typed.value === '') void lookUp('');
              }}
            />
          </form>
        }
      >
        <RingDrawing picture={picture} />
        <Moves picture={picture} />
        <Legend picture={picture} />
      </Panel>
      <div class="column">
        {looked.value === undefined ? <HotKeys /> : <KeyDetail />}
        <Members />
      </div>
    </div>
  );
};

const HotKeys = () => {
  const sums = new Map<string, HotKey>();
  for (const { gauges } of nodes.value.values()) {
    for (const each of gauges.hotKeys) {
      const count = (sums.get(each.hex)?.count ?? 0) + each.count;
      sums.set(each.hex, { ...each, count });
    }
  }
  const hot = [...sums.values()].sort((a, b) => b.count - a.count).slice(0, 8);
  return (
    <Panel name="hot" title="Hot keys">
      {hot.length === 0 ? (
        <Empty title="No request was seen lately">
          Keys are counted only while somebody watches. Type one to see its place, its preference
          list and what each replica holds.
        </Empty>
      ) : (
        <ul class="hot">
          {hot.map(({ key, hex, count }) => (
            <li>
              <button class="key-link" title={key} onClick={() => void lookUp(key, hex)}>
                {key}
              </button>
              <span
                class="hot-bar"
                style={{ width: `${Math.max(3, (count / hot[0]!.count) * 45)}%` }}
              />
              <span class="muted">{count}</span>
            </li>
          ))}
        </ul>
      )}
    </Panel>
  );
};

/** Each row is what one node believes of the others: rows that differ in a column disagree. */
const Members = () => {
  const ids = memberIds.value;
  const belief = (from: string, about: string): string =>
    nodes.value.get(from)?.gauges.status.nodes.find(({ id }) => id === about)?.health ?? 'unknown';
  const disputed = (about: string): boolean =>
    new Set(ids.filter((id) => id !== about && !isSilent(id)).map((id) => belief(id, about))).size >
    1;
  return (
    <Panel name="members" title="Nodes, as each sees the others">
      <div class="scroll">
        <table class="matrix">
          <thead>
            <tr>
              <th>seen by ↓</th>
              {ids.map((id) => (
                <th
                  class={disputed(id) ? 'disputed' : ''}
                  title={disputed(id) ? 'they disagree' : ''}
                >
                  <NodeName id={id} />
                  {disputed(id) ? ' ≠' : ''}
                </th>
              ))}
              <th class="number">keeps hints</th>
              <th>ring version</th>
            </tr>
          </thead>
          <tbody>
            {ids.map((from) => {
              const seen = nodes.value.get(from);
              const own = seen?.gauges.status.nodes.find(({ id }) => id === from);
              return (
                <tr data-member={from}>
                  <th>
                    <NodeName id={from} />
                    {from === welcome.value?.node ? (
                      <small class="muted">serves this page</small>
                    ) : null}
                  </th>
                  {isSilent(from) ? (
                    <td colSpan={ids.length + 2}>
                      <Health health="silent" />
                      {seen === undefined ? ', no report yet' : ''}
                    </td>
                  ) : (
                    <>
                      {ids.map((about) => (
                        <td>
                          {about === from ? (
                            <span class="muted">{own?.state ?? 'joining'}</span>
                          ) : (
                            <Health health={belief(from, about)} />
                          )}
                        </td>
                      ))}
                      <td class="number" data-hints={own?.hints ?? 0}>
                        {own?.hints ?? 0}
                      </td>
                      <td
                        class={`mono ${seen!.gauges.ringVersion === ring.value?.version ? '' : 'disputed'}`}
                      >
                        {seen!.gauges.ringVersion}
                      </td>
                    </>
                  )}
                </tr>
              );
            })}
          </tbody>
        </table>
      </div>
    </Panel>
  );
};
