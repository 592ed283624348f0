/** Which view is shown. */
import { signal } from '@preact/signals';
import { mayLeave } from './unsaved.ts';

export const VIEWS = ['ring', 'requests', 'actors', 'health', 'log', 'faults', 'data'] as const;
export type View = (typeof VIEWS)[number];

export const view = signal<View>('ring');

export const show = (next: View): void => {
  if (next === view.value || mayLeave()) view.value = next;
};
