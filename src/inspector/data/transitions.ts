/** How a chart labels transitions, and which of its arrows an actor has taken. */
import type { AnyTransitionDefinition } from 'xstate';
import type { Chart, ChartEdge } from './charts.ts';
import type { TakenTransition } from './records.ts';
import { inPlainWords } from './words.ts';

export const labelOf = (eventType: string, guard: unknown): string =>
  `${eventText(eventType)} ${guardText(guard)}`.trim();

const eventText = (type: string): string => {
  const timer = /^xstate\.after\.([^.]+)\./.exec(type);
  if (timer !== null) return `after ${timer[1]}`;
  return type.startsWith('xstate.error.') ? 'crash' : type;
};

const guardText = (guard: unknown): string => {
  if (guard === undefined) return '';
  const name = typeof guard === 'string' ? guard : (guard as { readonly type?: string }).type;
  return name === undefined ? '' : `[${name}]`;
};

/** A guard gets a line of its own, which keeps the chart narrow. */
export const linesOf = (label: string): readonly string[] => label.split(/ (?=\[)/);

/** Of the transitions of one of XState's microsteps, those that lead to a state. */
export const takenOf = (
  transitions: readonly AnyTransitionDefinition[],
): readonly TakenTransition[] =>
  transitions.flatMap(({ source, target = [], eventType, guard }) =>
    target.map(({ path }) => ({
      from: source.path.join('.'),
      to: path.join('.'),
      label: labelOf(eventType, guard),
    })),
  );

/**
 * One arrow stands for all transitions between two states. This returns the indexes of the lines of
 * its label that name the taken one, or undefined if none was taken.
 */
export const takenLines = (
  { states }: Chart,
  edge: ChartEdge,
  taken: readonly TakenTransition[],
): readonly number[] | undefined => {
  const pathOf = (id: string): string =>
    states.find((each) => each.id === id && !each.shared)?.path ?? '';
  const found = taken.find(({ from, to }) => from === pathOf(edge.from) && to === pathOf(edge.to));
  if (found === undefined) return undefined;
  const [all, own] = [edge.label?.split('\n') ?? [], linesOf(inPlainWords(found.label))];
  // Of the transitions for one event, the one without a guard is the last.
  const first = all.findLastIndex((_, at) => own.every((line, i) => all[at + i] === line));
  return first < 0 ? [] : own.map((_, i) => first + i);
};
