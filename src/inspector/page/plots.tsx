/** The plots of the Health view: the hour that the nodes keep, or what the page has heard live. */
import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { HISTORY_POINT_MS } from '../data/measures.ts';
import type { History } from '../data/measures.ts';
import { Panel, Segments } from './bits.tsx';
import { Plot } from './plot.tsx';
import type { Line } from './plot.tsx';
import { ask, memberIds, nodes } from './store.ts';

const LIVE_MS = 120_000;
/** The axis has the shortest of these lengths that holds all points, and an hour at most. */
const SPANS_MS = [LIVE_MS, 480_000, 1_200_000];
const HOUR_MS = 3_600_000;
const LIVE_GAP_MS = 5000;
/** A live sample may have been measured this long before the page hears it. */
const LIVE_LAG_MS = 1500;

const kept = signal<ReadonlyMap<string, Line['points']>>(new Map());

const fetchHistory = async (id: string): Promise<void> => {
  const { names, points } = await ask<History>(id, { type: 'history' });
  const line = points.map(([ageMs, figures]) => ({
    atMs: Date.now() - ageMs,
    measures: Object.fromEntries(names.map((name, at) => [name, figures[at] ?? undefined])),
  }));
  kept.value = new Map(kept.value).set(id, line);
};

/** Of a node that does not answer, the page keeps what it has. */
const fetchHistories = (): void => void Promise.allSettled(memberIds.value.map(fetchHistory));

export const Plots = ({ titles }: { readonly titles: readonly string[] }) => {
  const [period, setPeriod] = useState('last hour');
  const [percentile, setPercentile] = useState('p99');
  useEffect(() => {
    fetchHistories();
    const timer = setInterval(fetchHistories, HISTORY_POINT_MS);
    return () => clearInterval(timer);
  }, []);
  const isLive = period === 'live';
  const lines = memberIds.value.map((id): Line => {
    const live = nodes.value.get(id)?.history ?? [];
    const hour = isLive ? [] : (kept.value.get(id) ?? []);
    const endMs = (hour.at(-1)?.atMs ?? 0) + LIVE_LAG_MS;
    return { id, points: [...hour, ...live.filter(({ atMs }) => atMs > endMs)] };
  });
  const ageMs = Date.now() - Math.min(...lines.map(({ points }) => points[0]?.atMs ?? Infinity));
  const spanMs = isLive ? LIVE_MS : (SPANS_MS.find((ms) => ms > ageMs) ?? HOUR_MS);
  const gapMs = isLive ? LIVE_GAP_MS : 1.5 * HISTORY_POINT_MS;
  return (
    <>
      <div class="aside">
        <Segments label="period" all={['last hour', 'live']} chosen={period} choose={setPeriod} />
        <Segments
          label="percentile"
          all={['p50', 'p99', 'p99.9']}
          chosen={percentile}
          choose={setPercentile}
        />
      </div>
      <div class="plots">
        {titles
          .filter((title) => !/ p\d/.test(title) || title.includes(`${percentile},`))
          .map((title) => (
            <Panel name={title} title={title}>
              <Plot name={title} lines={lines} spanMs={spanMs} gapMs={gapMs} />
            </Panel>
          ))}
      </div>
    </>
  );
};
