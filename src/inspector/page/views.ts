/** Which view is shown. */
import { signal } from '@preact/signals';

export const VIEWS = ['ring', 'requests', 'actors', 'health', 'log', 'faults', 'data'] as const;
export type View = (typeof VIEWS)[number];

export const view = signal<View>('ring');

export const show = (next: View): void => {
  view.value = next;
};
