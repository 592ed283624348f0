/**
 * The address says what is shown, so that links, reloads and the back button work:
 * `#ring?key=cart:alice`, `#requests?request=n2.349`, `#data?group=room:7&sort=alice`,
 * `#actors?node=n1&actor=handoff`, `#log?filter=peer.down`.
 */
import { batch, effect } from '@preact/signals';
import { openActor } from './actors.tsx';
import { goTo, partsOfPlace } from './data-store.ts';
import { lookUp, looked } from './key.tsx';
import { filterLog, partsOfLogFilter } from './log.tsx';
import { selectedCause } from './store.ts';
import { selectStory } from './story.tsx';
import { VIEWS, show, view } from './views.ts';

const addressed = (): string => {
  const open = {
    ring: { ...looked.value },
    data: partsOfPlace(),
    actors: { ...openActor.value },
    log: partsOfLogFilter(),
    requests: selectedCause.value === undefined ? {} : { request: selectedCause.value },
  };
  const parts = new URLSearchParams(open[view.value as keyof typeof open]).toString();
  return `#${view.value}${parts === '' ? '' : `?${parts}`}`;
};

const follow = (): void => {
  if (location.hash === addressed()) return;
  const [name, rest] = location.hash.slice(1).split('?');
  const parts = new URLSearchParams(rest);
  const next = VIEWS.find((each) => each === name) ?? 'ring';
  batch(() => {
    show(next);
    if (next === 'requests') selectStory(parts.get('request') ?? undefined);
    if (next === 'data') goTo(Object.fromEntries(parts));
    if (next === 'actors') {
      const [node, actor] = [parts.get('node'), parts.get('actor')];
      openActor.value = node === null || actor === null ? undefined : { node, actor };
    }
    if (next === 'log') filterLog(parts);
    if (next === 'ring') void lookUp(parts.get('key') ?? '', parts.get('hex') ?? undefined);
  });
  // The user may have chosen to stay with an unsaved edit.
  history.replaceState(undefined, '', addressed());
};

export const followAddress = (): void => {
  follow();
  addEventListener('hashchange', follow);
  effect(() => {
    const next = addressed();
    if (location.hash === next) return;
    // Otherwise the back button would undo the Log's filter letter by letter.
    const isFiltering = view.value === 'log' && location.hash.startsWith('#log');
    if (isFiltering) history.replaceState(undefined, '', next);
    else location.hash = next;
  });
};
