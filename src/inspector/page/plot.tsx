/** Lines over time, one for each node; pointing at one plot reads all of them. */
import { signal } from '@preact/signals';
import { ageText } from '../../core/base/age-text.ts';
import { ticksUpTo } from '../data/axis.ts';
import { NodeName, useWidth } from './bits.tsx';
import { colourOf, isSilent } from './store.ts';
import type { HistoryPoint } from './store.ts';

type Point = Pick<HistoryPoint, 'atMs' | 'measures'>;
export type Line = { readonly id: string; readonly points: readonly Point[] };

const HEIGHT = 150;
const LEFT = 48;
const RIGHT = 10;
const TOP = 8;
const BOTTOM = 22;
const TICK_SHARES = [1, 0.75, 0.5, 0.25, 0];
/** Of more nodes only those with the highest values are named. */
const NAMED_MAX = 8;

/** The time pointed at, ms before now. */
const pointedMs = signal<number | undefined>(undefined);

export const Plot = (props: {
  readonly name: string;
  readonly lines: readonly Line[];
  readonly spanMs: number;
  /** A longer silence is a gap in the line. */
  readonly gapMs: number;
}) => {
  const { name, spanMs, gapMs } = props;
  const [place, roomPx] = useWidth();
  const nowMs = Date.now();
  const width = Math.max(LEFT + RIGHT + 1, roomPx);
  const x = (atMs: number): number => LEFT + (1 - (nowMs - atMs) / spanMs) * (width - LEFT - RIGHT);
  const lines = props.lines.map(({ id, points }) => ({
    id,
    points: points.filter(({ atMs }) => nowMs - atMs < spanMs),
  }));
  const [most, ticks] = scaleOf(
    lines.flatMap(({ points }) => points.map(({ measures }) => measures[name] ?? 0)),
  );
  const y = (value: number): number => HEIGHT - BOTTOM - (value / most) * (HEIGHT - BOTTOM - TOP);
  const pointed = pointedMs.value;
  const latest = lines.map(({ id, points }) => {
    const thenMs = nowMs - (pointed ?? 0);
    const point = points.findLast(({ atMs }) => atMs <= thenMs && thenMs - atMs < gapMs);
    return { id, value: pointed === undefined && isSilent(id) ? undefined : point?.measures[name] };
  });
  if (latest.length > NAMED_MAX) latest.sort((a, b) => (b.value ?? -1) - (a.value ?? -1));
  const point = (clientX: number, { left }: DOMRect): void => {
    const share = (clientX - left - LEFT) / (width - LEFT - RIGHT);
    pointedMs.value = share < 0 || share > 1 ? undefined : (1 - share) * spanMs;
  };
  return (
    <>
      <div class="plot" ref={place}>
        <svg
          width={width}
          height={HEIGHT}
          aria-hidden="true"
          onPointerMove={(event) =>
            point(event.clientX, event.currentTarget.getBoundingClientRect())
          }
          onPointerLeave={() => (pointedMs.value = undefined)}
        >
          {ticks.map((value) => (
            <g class="tick">
              <line x1={LEFT} x2={width - RIGHT} y1={y(value)} y2={y(value)} />
              <text x={LEFT - 6} y={y(value) + 4} text-anchor="end">
                {shortNumber(value)}
              </text>
            </g>
          ))}
          {TICK_SHARES.map((share) => share * spanMs).map((agoMs) => (
            <text
              class="tick"
              x={x(nowMs - agoMs)}
              y={HEIGHT - 5}
              text-anchor={agoMs === 0 ? 'end' : 'middle'}
            >
              {agoText(agoMs)}
            </text>
          ))}
          {lines.map(({ id, points }, i) => (
            <path
              class={`line ${colourOf(id)}`}
              data-line={id}
              stroke-dasharray={i > 6 ? '4 3' : undefined}
              d={pathOf(points, name, gapMs, x, y)}
            />
          ))}
          {pointed === undefined ? null : (
            <line
              class="pointed"
              x1={x(nowMs - pointed)}
              x2={x(nowMs - pointed)}
              y1={TOP}
              y2={HEIGHT - BOTTOM}
            />
          )}
        </svg>
      </div>
      <p class="latest">
        {latest.slice(0, NAMED_MAX).map(({ id, value }) => (
          <span data-latest={id}>
            <NodeName id={id} /> {value === undefined ? '–' : Number(value.toFixed(2))}
          </span>
        ))}
        {latest.length > NAMED_MAX ? (
          <span class="muted">{latest.length - NAMED_MAX} more have no higher value</span>
        ) : null}
        {pointed === undefined ? null : <span class="muted">{agoText(pointed)}</span>}
      </p>
    </>
  );
};

/** The top of the axis, at least 1, and the values of its lines. */
const scaleOf = (values: readonly number[]): readonly [most: number, ticks: readonly number[]] => {
  const most = values.reduce((top, value) => Math.max(top, value), 1 / 1.15) * 1.15;
  // Counts have no halves.
  return [most, ticksUpTo(most, values.every(Number.isInteger) ? 1 : 0)];
};

const pathOf = (
  points: readonly Point[],
  name: string,
  gapMs: number,
  x: (atMs: number) => number,
  y: (value: number) => number,
): string => {
  let path = '';
  let lastMs = -Infinity;
  for (const { atMs, measures } of points) {
    const value = measures[name];
    if (value === undefined) continue;
    const [left, top] = [x(atMs).toFixed(1), y(value).toFixed(1)];
    // A single point is a line of no length, whose round ends make a dot.
    path += atMs - lastMs > gapMs ? `M${left} ${top}h0` : `L${left} ${top}`;
    lastMs = atMs;
  }
  return path;
};

/** Room on an axis is scarce. */
const shortNumber = (value: number): string =>
  value >= 1e6
    ? `${Number((value / 1e6).toPrecision(3))}M`
    : value >= 10_000
      ? `${Math.round(value / 1000)}k`
      : String(Number(value.toPrecision(3)));

const agoText = (ms: number): string => (ms < 500 ? 'now' : `−${ageText(ms)}`);
