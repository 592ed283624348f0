/** Small parts that all views share. */
import type { ComponentChildren } from 'preact';
import type { Signal } from '@preact/signals';
import { useEffect, useRef, useState } from 'preact/hooks';
import { plainFact } from '../data/words.ts';
import { colourOf, isDown, recording } from './store.ts';

/** A node's name in its colour; colour is never the only sign. */
export const NodeName = ({ id }: { readonly id: string }) => (
  <span class={`node ${colourOf(id)} ${isDown(id) ? 'down' : ''}`}>
    <i aria-hidden="true" />
    {id}
  </span>
);

const ICONS = {
  first: 'M3 2h2v12H3zM14 2v12L6 8z',
  back: 'M12 2v12L4 8z',
  play: 'M4 2v12l9-6z',
  pause: 'M3 2h4v12H3zM9 2h4v12H9z',
  forward: 'M4 2v12l8-6z',
} as const;

/** Signs that fonts may lack. */
export const Icon = ({ name }: { readonly name: keyof typeof ICONS }) => (
  <svg class="icon" viewBox="0 0 16 16" width="12" height="12" aria-hidden="true">
    <path d={ICONS[name]} />
  </svg>
);

const HEALTH_SIGNS: Readonly<Record<string, string>> = {
  healthy: '●',
  suspect: '◐',
  down: '✕',
  silent: '…',
};

export const Health = ({ health }: { readonly health: string }) => (
  <span class={`health ${health}`} title={health}>
    <span aria-hidden="true">{HEALTH_SIGNS[health] ?? '?'}</span> {health}
  </span>
);

export const Empty = ({ title, children }: { title: string; children?: ComponentChildren }) => (
  <div class="empty">
    <strong>{title}</strong>
    <p>{children}</p>
  </div>
);

export const Panel = ({
  title,
  aside,
  children,
  name,
}: {
  title: ComponentChildren;
  aside?: ComponentChildren;
  children?: ComponentChildren;
  name?: string;
}) => (
  <section class="panel" data-panel={name}>
    <header>
      <h2>{title}</h2>
      {aside === undefined ? null : <div class="aside">{aside}</div>}
    </header>
    {children}
  </section>
);

/** A row of buttons, of which one is chosen. */
export const Segments = <T extends string>(props: {
  readonly label: string;
  readonly all: readonly T[];
  readonly chosen: T | undefined;
  readonly choose: (chosen: T) => void;
}) => (
  <div class="segments" role="group" aria-label={props.label}>
    {props.all.map((each) => (
      <button type="button" aria-pressed={each === props.chosen} onClick={() => props.choose(each)}>
        {each}
      </button>
    ))}
  </div>
);

/** Pauses a list, so that it can be read while more arrives. */
export const Pause = <T,>({
  frozen,
  rows,
}: {
  readonly frozen: Signal<readonly T[] | undefined>;
  readonly rows: () => Iterable<T>;
}) => (
  <button
    aria-pressed={frozen.value !== undefined}
    onClick={() => (frozen.value = frozen.value === undefined ? [...rows()] : undefined)}
  >
    {frozen.value === undefined ? 'pause' : 'resume'}
  </button>
);

/** A list that stands still under the pointer: nobody can click a row that moves away. */
export const Steady = <T,>({
  held,
  rows,
  children,
}: {
  readonly held: Signal<readonly T[] | undefined>;
  readonly rows: () => Iterable<T>;
  readonly children: ComponentChildren;
}) => {
  const release = (): void => {
    held.value = undefined;
  };
  useEffect(() => release, []);
  return (
    <div
      class="scroll tall"
      tabIndex={0}
      onPointerEnter={() => {
        // A recording moves only when it is told to.
        if (recording.value === undefined) held.value = [...rows()];
      }}
      onPointerLeave={release}
    >
      {children}
    </div>
  );
};

/** What tells that `Steady` holds a list. */
export const Held = ({ held }: { readonly held: Signal<unknown> }) =>
  held.value === undefined ? null : <small class="muted"> paused while you point at it</small>;

/** Ends a list that does not show all its rows. */
export const CutOff = ({ found, shown }: { readonly found: number; readonly shown: number }) =>
  found > shown ? (
    <p class="note">Only the newest {shown} are shown. Use the filter to find older ones.</p>
  ) : null;

/** 0.42 ms, 17 ms, 3.2 s, 4 min. */
export const duration = (ms: number | undefined): string => {
  if (ms === undefined || !Number.isFinite(ms)) return '–';
  if (ms < 10) return `${ms.toFixed(2)} ms`;
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 60_000) return `${(ms / 1000).toFixed(1)} s`;
  if (ms < 3_600_000) return `${Math.round(ms / 60_000)} min`;
  return `${(ms / 3_600_000).toFixed(1)} h`;
};

/** Virtual time starts at 0, so it shows as the first day of 1970. */
const isVirtual = (atMs: number): boolean => atMs < 86_400_000;

export const clockTime = (atMs: number): string => {
  if (isVirtual(atMs)) return `${(atMs / 1000).toFixed(3)} s`;
  const date = new Date(atMs);
  const two = (n: number) => String(n).padStart(2, '0');
  const ms = String(date.getMilliseconds()).padStart(3, '0');
  return `${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())}.${ms}`;
};

/** Hides the milliseconds where there is little room: without hours, minutes look like them. */
export const ClockTime = ({ atMs }: { readonly atMs: number }) => {
  const text = clockTime(atMs);
  if (isVirtual(atMs)) return <>{text}</>;
  return (
    <>
      {text.slice(0, -4)}
      <span class="wide">{text.slice(-4)}</span>
    </>
  );
};

/** Request numbers are long: their last digits tell them apart. */
export const shortActor = (actor: string): string => {
  const [machine, number] = actor.split(' ');
  return number === undefined ? actor : `${machine} …${number.slice(-4)}`;
};

export const factsText = (facts: object | undefined): string =>
  Object.entries(facts ?? {})
    .map(
      ([name, value]) =>
        `${name} ${Array.isArray(value) ? `[${value.join(' ')}]` : plainFact(name, value)}`,
    )
    .join(' · ');

/** The current width of an element, px. */
export const useWidth = () => {
  const place = useRef<HTMLDivElement>(null);
  const [widthPx, setWidthPx] = useState(600);
  useEffect(() => {
    const seen = new ResizeObserver(([entry]) => setWidthPx(entry!.contentRect.width));
    seen.observe(place.current!);
    return () => seen.disconnect();
  }, []);
  return [place, widthPx] as const;
};

/** Moves between the rows of a table by arrow keys, past those that cannot be opened. */
export const moveFocus = (event: KeyboardEvent): void => {
  const after = (row: HTMLElement): HTMLElement | null =>
    (event.key === 'ArrowDown'
      ? row.nextElementSibling
      : event.key === 'ArrowUp'
        ? row.previousElementSibling
        : null) as HTMLElement | null;
  let next = after(event.currentTarget as HTMLElement);
  while (next !== null && next.tabIndex < 0) next = after(next);
  if (next === null) return;
  event.preventDefault();
  next.focus();
};
