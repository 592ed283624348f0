/** Small parts that the panels of the Data view share. */
import type { ComponentChildren } from 'preact';
import { ageText } from '../../core/base/age-text.ts';
import { moveFocus } from './bits.tsx';
import { now } from './store.ts';

export const Trouble = ({ text }: { readonly text: string | undefined }) =>
  text === undefined ? null : (
    <p class="note failed" role="alert">
      {text}
    </p>
  );

export const Choice = (props: {
  readonly isOpen: boolean;
  readonly open: () => void;
  readonly children: ComponentChildren;
}) => (
  <tr
    tabIndex={0}
    aria-selected={props.isOpen}
    onClick={props.open}
    onKeyDown={(event) => (event.key === 'Enter' ? props.open() : moveFocus(event))}
  >
    {props.children}
  </tr>
);

/** The down arrow leads from a field to the first row of its panel. */
const intoRows = (event: KeyboardEvent): void => {
  if (event.key !== 'ArrowDown') return;
  event.preventDefault();
  const panel = (event.currentTarget as HTMLElement).closest('.panel');
  panel?.querySelector<HTMLElement>('tbody tr')?.focus();
};

export const NameField = (props: {
  readonly label: string;
  readonly typed: string;
  readonly setTyped: (typed: string) => void;
}) => (
  <input
    class="filter"
    type="search"
    placeholder={props.label}
    aria-label={props.label}
    value={props.typed}
    onInput={(event) => props.setTyped(event.currentTarget.value)}
    onKeyDown={intoRows}
  />
);

export const TimeLeft = ({ untilMs }: { readonly untilMs: number }) => (
  <>{untilMs > now.value ? ageText(untilMs - now.value) : '0 s'}</>
);

/** `page` counts from 0. The buttons are never disabled, which would take the focus from them. */
export const Pager = (props: {
  readonly page: number;
  readonly hasNext: boolean;
  readonly turnTo: (page: number) => void;
}) => {
  const { page, hasNext, turnTo } = props;
  return page === 0 && !hasNext ? null : (
    <div class="data-bar">
      <button aria-disabled={page === 0} onClick={() => page > 0 && turnTo(page - 1)}>
        previous
      </button>
      <span class="muted">page {page + 1}</span>
      <button aria-disabled={!hasNext} onClick={() => hasNext && turnTo(page + 1)}>
        next
      </button>
    </div>
  );
};

/** `starts` says where each page after the first begins, up to the one that is shown. */
export const CursorPager = ({
  starts,
  next,
  setStarts,
}: {
  readonly starts: readonly string[];
  readonly next: string | undefined;
  readonly setStarts: (starts: readonly string[]) => void;
}) => (
  <Pager
    page={starts.length}
    hasNext={next !== undefined}
    turnTo={(page) => setStarts([...starts, next!].slice(0, page))}
  />
);
