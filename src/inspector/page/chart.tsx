/** A machine's statechart, with the states it is in lit. */
import packed from 'charts';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Chart, ChartEdge, ChartState } from '../data/charts.ts';
import { unpackCharts } from '../data/packed-charts.ts';
import type { TakenTransition } from '../data/records.ts';
import { takenLines } from '../data/transitions.ts';
import { inPlainWords } from '../data/words.ts';
import { Segments } from './bits.tsx';

const LINE_PX = 14;
const MARGIN_PX = 24;
const ZOOMS = ['fit', '75%', '100%', '150%'];

const charts = unpackCharts(packed);

/** `state` as records tell it: `reading.waiting`, or `life.serving, handoff.running`. */
export const MachineChart = ({
  machine,
  state,
  taken = [],
}: {
  readonly machine: string;
  readonly state: string | undefined;
  /** Their arrows are highlighted. */
  readonly taken?: readonly TakenTransition[] | undefined;
}) => {
  const figure = useRef<HTMLElement>(null);
  const [zoom, setZoom] = useState('fit');
  // A chart that is larger than its frame scrolls to the present state.
  useLayoutEffect(() => {
    const frame = figure.current;
    if (frame === null) return undefined;
    const resizes = new ResizeObserver(() => showActiveState(frame, taken[0]?.to));
    resizes.observe(frame);
    return () => resizes.disconnect();
  }, [machine, state, zoom]);
  const chart: Chart | undefined = Object.hasOwn(charts, machine) ? charts[machine] : undefined;
  if (chart === undefined) return <p class="muted">No chart of {machine} is in this page.</p>;
  const lit = new Set((state ?? '').split(', '));
  const isLit = ({ path }: ChartState): boolean =>
    [...lit].some((each) => each === path || each.startsWith(`${path}.`));
  const sharedIds = new Set(chart.states.filter(({ shared }) => shared).map(({ id }) => id));
  const width = Math.max(chart.width, 240);
  return (
    <div class="zoomable">
      <Segments label="zoom" all={ZOOMS} chosen={zoom} choose={setZoom} />
      <figure
        ref={figure}
        tabIndex={0}
        class={`chart ${zoom === 'fit' ? '' : 'zoomed'}`}
        data-machine={machine}
        data-state={state}
      >
        <svg
          viewBox={`-4 -4 ${width + 8} ${chart.height + 8}`}
          style={
            zoom === 'fit'
              ? {
                  minWidth: `calc(${width + 8}px * var(--scale-min))`,
                  minHeight: `calc(${chart.height + 8}px * var(--scale-min))`,
                  maxWidth: `${width * 1.15}px`,
                }
              : { width: `${(width * parseInt(zoom)) / 100}px` }
          }
          role="img"
          aria-label={`${machine}: ${inPlainWords(state ?? 'not running')}`}
        >
          <defs>
            <marker
              id="arrow"
              viewBox="0 0 8 8"
              refX="7"
              refY="4"
              markerWidth="7"
              markerHeight="7"
              orient="auto-start-reverse"
            >
              <path d="M0 0 8 4 0 8z" />
            </marker>
          </defs>
          {chart.states.map((each) => (
            <StateBox key={each.id} state={each} lit={isLit(each)} />
          ))}
          {chart.edges.map((edge, i) => (
            <Edge
              key={i}
              edge={edge}
              shared={sharedIds.has(edge.from)}
              taken={takenLines(chart, edge, taken)}
            />
          ))}
        </svg>
      </figure>
    </div>
  );
};

/** Scrolls no further than it must. Of several active states, the one entered last counts. */
const showActiveState = (figure: HTMLElement, entered: string | undefined): void => {
  const active = [...figure.querySelectorAll<SVGElement>('.lit:not(.compound)')];
  const state =
    active.find(({ dataset }) => `${dataset['path']}.`.startsWith(`${entered}.`)) ?? active[0];
  if (state === undefined) return;
  const [frame, box] = [figure.getBoundingClientRect(), state.getBoundingClientRect()];
  const beyond = (start: 'left' | 'top', end: 'right' | 'bottom'): number =>
    Math.min(box[start] - frame[start] - MARGIN_PX, Math.max(0, box[end] - frame[end] + MARGIN_PX));
  figure.scrollBy(beyond('left', 'right'), beyond('top', 'bottom'));
};

const StateBox = ({ state, lit }: { readonly state: ChartState; readonly lit: boolean }) => {
  const { x, y, width, height, name, handles, compound, initial, shared } = state;
  const middle = compound ? 18 : handles.length === 0 ? height / 2 + 4 : 19;
  return (
    <g
      class={`state ${lit ? 'lit' : ''} ${compound ? 'compound' : ''} ${shared ? 'shared' : ''}`}
      data-path={state.path}
      transform={`translate(${x} ${y})`}
    >
      <rect width={width} height={height} rx="7" />
      {initial ? <circle class="initial" cx="0" cy="0" r="4" /> : null}
      <text
        class="name"
        x={compound ? 12 : width / 2}
        y={middle}
        text-anchor={compound ? 'start' : 'middle'}
      >
        {lit ? '▸ ' : ''}
        {name}
      </text>
      {handles.map((line, i) => (
        <text
          class="handles"
          x={compound ? 12 : width / 2}
          y={34 + i * LINE_PX}
          text-anchor={compound ? 'start' : 'middle'}
        >
          {line}
        </text>
      ))}
    </g>
  );
};

const Edge = ({
  edge,
  shared,
  taken,
}: {
  readonly edge: ChartEdge;
  readonly shared: boolean;
  readonly taken: readonly number[] | undefined;
}) => (
  <g class={`edge ${shared ? 'shared' : ''} ${taken ? 'taken' : ''}`}>
    <polyline
      points={edge.points.map((point) => point.join()).join(' ')}
      marker-end="url(#arrow)"
    />
    {edge.label?.split('\n').map((line, i) => (
      <>
        <rect x={edge.labelX! - 8} y={edge.labelY! + i * LINE_PX} width={16} height={LINE_PX + 1} />
        <text
          class={taken?.includes(i) ? 'taken' : ''}
          x={edge.labelX}
          y={edge.labelY! + 11 + i * LINE_PX}
          text-anchor="middle"
        >
          {line}
        </text>
      </>
    ))}
  </g>
);
