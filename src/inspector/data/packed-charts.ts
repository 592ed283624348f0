/**
 * The charts in the form that the page is shipped with. Similar values lie side by side, and a
 * position is the distance from the one before it, since that compresses better.
 */
import type { Chart, ChartEdge, ChartState } from './charts.ts';
import { inPlainWords } from './words.ts';

type Charts = Readonly<Record<string, Chart>>;
type Point = readonly [x: number, y: number];

export type PackedCharts = [texts: string[], counts: number[], xs: number[], ys: number[]];

/** The name of the box where the transitions start that all states share. */
export const ANY_STATE = 'any state';
/** Positions are rounded to multiples of it. */
const GRID_PX = 2;
const [COMPOUND, INITIAL] = [1, 2];

export const packCharts = (charts: Charts): PackedCharts => {
  const [texts, counts, xs, ys]: PackedCharts = [[], [], [], []];
  const steps = (px: number): number => Math.round(px / GRID_PX);
  const point = ([x, y]: Point, [fromX, fromY]: Point = [0, 0]): void => {
    xs.push(steps(x) - steps(fromX));
    ys.push(steps(y) - steps(fromY));
  };
  counts.push(Object.keys(charts).length);
  for (const [name, { states, edges, ...size }] of Object.entries(charts)) {
    const indexOf = (id: string): number => states.findIndex((each) => each.id === id);
    texts.push(name);
    point([size.width, size.height]);
    counts.push(states.length);
    for (const { path, handles, shared, compound, initial, x, y, width, height } of states) {
      texts.push([shared ? ANY_STATE : path, ...handles].join('\n'));
      counts.push((compound ? COMPOUND : 0) | (initial ? INITIAL : 0));
      point([x, y]);
      point([x + width, y + height], [x, y]);
    }
    counts.push(edges.length);
    for (const { from, to, points, label = '', labelX, labelY } of edges) {
      const { x, y } = states[indexOf(from)]!;
      texts.push(label);
      counts.push(indexOf(from), indexOf(to), points.length);
      points.forEach((each, at) => point(each, points[at - 1] ?? [x, y]));
      if (label !== '') point([labelX!, labelY!], points[1]);
    }
  }
  return [texts, counts, xs, ys];
};

/** Empties its argument. The id of a state becomes its index. */
export const unpackCharts = ([texts, counts, xs, ys]: PackedCharts): Charts => {
  const list = <T>(read: (index: number) => T): T[] =>
    Array.from({ length: counts.shift()! }, (_, index) => read(index));
  const point = ([x, y]: Point = [0, 0]): Point => [
    x + xs.shift()! * GRID_PX,
    y + ys.shift()! * GRID_PX,
  ];
  const state = (index: number): ChartState => {
    const [path = '', ...handles] = texts.shift()!.split('\n');
    const [flags, [x, y], [width, height]] = [counts.shift()!, point(), point()];
    return {
      id: String(index),
      path,
      name: inPlainWords(path.split('.').at(-1)!),
      x,
      y,
      width,
      height,
      compound: (flags & COMPOUND) > 0,
      initial: (flags & INITIAL) > 0,
      shared: path === ANY_STATE,
      handles,
    };
  };
  const edge = (from: ChartState, to: ChartState): ChartEdge => {
    const label = texts.shift()!;
    let last: Point = [from.x, from.y];
    const arrow = { from: from.id, to: to.id, points: list(() => (last = point(last))) };
    if (label === '') return arrow;
    const [labelX, labelY] = point(arrow.points[1]);
    return { ...arrow, label, labelX, labelY };
  };
  return Object.fromEntries(
    list(() => {
      const [name, [width, height], states] = [texts.shift()!, point(), list(state)];
      const edges = list(() => edge(states[counts.shift()!]!, states[counts.shift()!]!));
      return [name, { width, height, states, edges }];
    }),
  );
};
