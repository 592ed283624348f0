/** How the cluster is doing: requests, latencies, memory, disks, hints, repair. */
import { bytesText } from '../../core/base/bytes-text.ts';
import type { Gauges } from '../data/records.ts';
import { inPlainWords } from '../data/words.ts';
import { Empty, NodeName, Panel, duration } from './bits.tsx';
import { Plots } from './plots.tsx';
import { isSilent, memberIds, nodes, recording } from './store.ts';

export const HealthView = () => {
  if (recording.value !== undefined) {
    return (
      <Empty title="A recording has no health data">
        It holds requests and events: see the other views.
      </Empty>
    );
  }
  const seen = memberIds.value.flatMap((id) => nodes.value.get(id) ?? []);
  if (seen.length === 0)
    return <Empty title="No health data yet">Waiting for the first answer of a node.</Empty>;
  const telling = seen.filter(({ id }) => !isSilent(id));
  return (
    <div class="health-view">
      <Caches statuses={telling.map(({ gauges }) => gauges.status)} />
      <Plots titles={Object.keys(seen[0]!.history[0]!.measures)} />
      <Panel name="latencies" title="Latencies of the last 5–10 s, measured at the coordinator">
        <div class="scroll tall" tabIndex={0}>
          <table class="rows">
            <thead>
              <tr>
                <th>node</th>
                <th>operation</th>
                <th class="number">count</th>
                <th class="number">p50</th>
                <th class="number">p99</th>
                <th class="number">p99.9</th>
              </tr>
            </thead>
            <tbody>
              {telling.flatMap(({ id, gauges }) =>
                Object.entries(gauges.latencies).map(([operation, each]) => (
                  <tr>
                    <td>
                      <NodeName id={id} />
                    </td>
                    <td>{operation}</td>
                    <td class="number mono">{each.count}</td>
                    <td class="number mono">{each.count === 0 ? '–' : duration(each.p50)}</td>
                    <td class="number mono">{each.count === 0 ? '–' : duration(each.p99)}</td>
                    <td class="number mono">{each.count === 0 ? '–' : duration(each.p999)}</td>
                  </tr>
                )),
              )}
            </tbody>
          </table>
        </div>
      </Panel>
      <Panel name="debts" title="Hints and repair">
        <div class="scroll tall" tabIndex={0}>
          <table class="rows">
            <thead>
              <tr>
                <th>node</th>
                <th>keeps hints for</th>
                <th class="number">gets with siblings</th>
                <th class="number">messages dropped</th>
                <th>anti-entropy with</th>
                <th class="number">exchanges</th>
                <th class="number">pulled</th>
                <th class="number">pushed</th>
                <th class="number">differ now</th>
                <th>last in sync</th>
              </tr>
            </thead>
            {telling.map(({ id, gauges }) => (
              <Debts id={id} gauges={gauges} />
            ))}
          </table>
        </div>
      </Panel>
      <Panel name="admission" title="Background work">
        <div class="scroll tall" tabIndex={0}>
          <table class="rows">
            <thead>
              <tr>
                <th>node</th>
                <th>client load</th>
                <th class="number">time allowed</th>
                <th>running now, with its share of the time</th>
              </tr>
            </thead>
            <tbody>
              {telling.map(({ id, gauges: { status } }) => (
                <tr>
                  <td>
                    <NodeName id={id} />
                  </td>
                  <td>{inPlainWords(status.admission.pressure)}</td>
                  <td class="number mono">{Math.round(status.admission.slices)}%</td>
                  <td class="muted">
                    {status.admission.tasks
                      .filter(({ active }) => active)
                      .map(({ task, slices }) => `${task} ${Math.round(slices)}%`)
                      .join(', ') || 'nothing'}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      </Panel>
    </div>
  );
};

/** Shown only if a node has an `evict` prefix. */
const Caches = ({ statuses }: { readonly statuses: readonly Gauges['status'][] }) => {
  const caches = statuses.flatMap(({ node, eviction }) => (eviction ? { node, ...eviction } : []));
  if (caches.length === 0) return null;
  return (
    <Panel name="eviction" title="Cache eviction, counted since each node started">
      <div class="scroll tall" tabIndex={0}>
        <table class="rows">
          <thead>
            <tr>
              <th>node</th>
              <th class="number">used size</th>
              <th class="number">limit</th>
              <th class="number">share used</th>
              <th class="number">keys evicted</th>
              <th class="number">writes refused</th>
            </tr>
          </thead>
          <tbody>
            {caches.map(({ node, usedBytes, limitBytes, evicted, refused }) => (
              <tr>
                <td>
                  <NodeName id={node} />
                </td>
                <td class="number mono">{bytesText(usedBytes)}</td>
                <td class="number mono">{bytesText(limitBytes)}</td>
                <td class="number mono">{Math.floor((100 * usedBytes) / limitBytes)}%</td>
                <td class="number mono">{evicted}</td>
                <td class="number mono">{refused}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </Panel>
  );
};

type Repair = Gauges['status']['repair'][number];

/** Of more co-owners those that a node is equal with share a row. */
const CO_OWNERS_MAX = 4;

const isEqual = ({ pending, equalSinceMs }: Repair): boolean =>
  pending === 0 && equalSinceMs !== undefined;

const together = (equal: readonly Repair[]) => ({
  exchanges: equal.reduce((sum, { exchanges }) => sum + exchanges, 0),
  pulled: equal.reduce((sum, { pulled }) => sum + pulled, 0),
  pushed: equal.reduce((sum, { pushed }) => sum + pushed, 0),
  pending: 0,
  equalSinceMs: Math.max(...equal.map(({ equalSinceMs = 0 }) => equalSinceMs)),
});

/** One row for each co-owner that the node compares trees with, if they are few or differ. */
const Debts = ({ id, gauges }: { readonly id: string; readonly gauges: Gauges }) => {
  const { repair, peerMailDropped } = gauges.status;
  const equal = repair.length > CO_OWNERS_MAX ? repair.filter(isEqual) : [];
  const told = repair.filter((each) => !equal.includes(each));
  const rows = [
    ...told.map((each) => ({ ...each, name: <NodeName id={each.peer} /> })),
    ...(equal.length === 0 ? [] : [{ ...together(equal), name: `${equal.length} in sync` }]),
    ...(repair.length === 0 ? [undefined] : []),
  ];
  const hints = gauges.hintsByTarget.map(
    ({ target, count, oldestMs }) => `${target}: ${count}, for ${duration(oldestMs)}`,
  );
  return (
    <tbody data-debts={id}>
      {rows.map((report, i) => (
        <tr>
          {i > 0 ? null : (
            <>
              <td rowSpan={rows.length}>
                <NodeName id={id} />
              </td>
              <td rowSpan={rows.length}>{hints.length === 0 ? 'nobody' : hints.join(', ')}</td>
              <td rowSpan={rows.length} class="number mono">
                {gauges.siblingsSeen}
              </td>
              <td rowSpan={rows.length} class="number mono">
                {peerMailDropped}
              </td>
            </>
          )}
          {report === undefined ? (
            <td colSpan={6} class="muted">
              no exchange yet
            </td>
          ) : (
            <>
              <td>{report.name}</td>
              <td class="number mono">{report.exchanges}</td>
              <td class="number mono">{report.pulled}</td>
              <td class="number mono">{report.pushed}</td>
              <td class="number mono">{report.pending}</td>
              <td class="muted">
                {report.equalSinceMs === undefined
                  ? 'not yet'
                  : `${duration(report.equalSinceMs)} ago`}
              </td>
            </>
          )}
        </tr>
      ))}
    </tbody>
  );
};
