/** The inspector's page: a bar with the nodes, the views, and the keyboard. */
import { effect, signal } from '@preact/signals';
import { render } from 'preact';
import type { Recording } from '../data/records.ts';
import { Actors } from './actors.tsx';
import { followAddress } from './address.ts';
import { Health, NodeName } from './bits.tsx';
import { closeInnermost } from './data-store.ts';
import { Data } from './data.tsx';
import { HealthView } from './health.tsx';
import { Log } from './log.tsx';
import { LostNode } from './lost-node.tsx';
import { Requests } from './requests.tsx';
import { selectStory } from './story.tsx';
import { Ring } from './ring.tsx';
import { Faults } from './faults.tsx';
import { Figures } from './figures.tsx';
import { Timeline } from './timeline.tsx';
import { TokenForm } from './token.tsx';
import { TourCard, closeTour, openTour, tour } from './tour.tsx';
import { mayLeave } from './unsaved.ts';
import { Verdict } from './verdict.tsx';
import { VIEWS, show, view } from './views.ts';
import {
  absenceOf,
  chooseSample,
  closeRecording,
  connect,
  isGuest,
  isSilent,
  link,
  memberIds,
  nodes,
  openRecording,
  recording,
  sampleEvery,
  selectedCause,
  urlOf,
  welcome,
} from './store.ts';

const RATES = [
  [1, 'all requests'],
  [10, '1 in 10'],
  [100, '1 in 100'],
  [0, 'only slow, failed or siblings'],
] as const;

const helping = signal(false);
const theme = signal(localStorage.getItem('coterie.theme') ?? 'system');
const trouble = signal<string | undefined>(undefined);

effect(() => {
  document.documentElement.dataset['theme'] = theme.value;
});

const Page = () => (
  <>
    <Bar />
    <Banner />
    <TokenForm />
    <Timeline />
    <main data-view={view.value}>
      <Verdict />
      {view.value === 'ring' ? <Figures /> : null}
      {view.value === 'ring' ? <Ring /> : null}
      {view.value === 'requests' ? <Requests /> : null}
      {view.value === 'actors' ? <Actors /> : null}
      {view.value === 'health' ? <HealthView /> : null}
      {view.value === 'log' ? <Log /> : null}
      {view.value === 'faults' ? <Faults /> : null}
      {view.value === 'data' ? <Data /> : null}
    </main>
    <TourCard />
    {helping.value ? <Help /> : null}
  </>
);

const Bar = () => (
  <header class="top">
    <h1>
      <img src={urlOf('icon.svg')} alt="" width="22" height="22" />
      coterie
    </h1>
    <nav aria-label="views">
      {VIEWS.map((each, i) => (
        <button
          data-view-button={each}
          aria-current={view.value === each ? 'page' : undefined}
          onClick={() => show(each)}
          title={`key ${i + 1}`}
        >
          {each}
        </button>
      ))}
    </nav>
    <ul class="chips" aria-label="nodes">
      {memberIds.value.map((id) => (
        <Chip id={id} />
      ))}
    </ul>
    <div class="tools">
      {mayTour() ? (
        <button aria-pressed={tour.value !== undefined} onClick={() => openTour()} title="key t">
          tour
        </button>
      ) : null}
      <label class="sampling" title="which requests are recorded">
        <span class="muted">record</span>
        <select
          aria-label="which requests are recorded"
          value={String(sampleEvery.value)}
          onChange={(event) => chooseSample(Number(event.currentTarget.value))}
        >
          {RATES.map(([every, label]) => (
            <option value={String(every)}>{label}</option>
          ))}
        </select>
      </label>
      <label
        class="button"
        title="a file of coterie simulate --inspect, or of the log's JSON button"
      >
        open…
        <input
          type="file"
          accept=".json,application/json"
          onChange={(event) => void open(event.currentTarget)}
        />
      </label>
      <button aria-label="dark or light" onClick={turnTheme} title="dark or light">
        {theme.value === 'light' ? '☀' : theme.value === 'dark' ? '☾' : '◐'}
      </button>
      <button aria-label="help" onClick={() => (helping.value = !helping.value)} title="key ?">
        ?
      </button>
    </div>
  </header>
);

/** The tour plays on a live cluster, and reads and writes keys. */
const mayTour = (): boolean =>
  welcome.value?.mayFault === true && !isGuest.value && recording.value === undefined;

const Chip = ({ id }: { readonly id: string }) => {
  const seen = nodes.value.get(id);
  const silent = recording.value === undefined && isSilent(id);
  const own = seen?.gauges.status.nodes.find((each) => each.id === id);
  return (
    <li
      class={silent ? 'silent' : ''}
      data-chip={id}
      title={silent ? 'sends no reports' : (own?.state ?? '')}
    >
      <NodeName id={id} />
      {silent ? <Health health={absenceOf(id)} /> : null}
      {(own?.hints ?? 0) > 0 && !silent ? (
        <span class="tag slow">{own!.hints === 1 ? '1 hint' : `${own!.hints} hints`}</span>
      ) : null}
    </li>
  );
};

const Banner = () => {
  if (trouble.value !== undefined) {
    return (
      <div class="banner bad" role="alert">
        {trouble.value} <button onClick={() => (trouble.value = undefined)}>close</button>
      </div>
    );
  }
  const replayed = recording.value;
  if (replayed !== undefined) {
    return (
      <div class="banner" role="status">
        Recording: {replayed.title}.
        {replayed.broken === undefined ? '' : ` Broken: ${replayed.broken.message}`}
        {location.search === '?recording' ? null : (
          <button onClick={closeRecording}>back to the live cluster</button>
        )}
      </div>
    );
  }
  const serving = welcome.value?.node;
  // A node that is paused or too busy keeps its connection.
  const isMute = serving !== undefined && nodes.value.has(serving) && isSilent(serving);
  if (link.value === 'connected' && !isMute) return null;
  return (
    <div class="banner bad" role="status" data-link={link.value}>
      {link.value === 'connecting' ? 'Connecting…' : <LostNode id={serving} />}
    </div>
  );
};

const open = async (input: HTMLInputElement): Promise<void> => {
  const [file] = input.files ?? [];
  if (file === undefined) return;
  try {
    if (mayLeave()) begin(JSON.parse(await file.text()) as Recording);
  } catch (error) {
    trouble.value = `${file.name} cannot be opened: ${(error as Error).message}`;
  }
  input.value = '';
};

/** Opens a recording where an invariant broke, at the last request on the key it broke for. */
const begin = (opened: Recording): void => {
  if (opened.format !== 'coterie recording 1') throw new Error('not a coterie recording');
  openRecording(opened);
  trouble.value = undefined;
  const { broken } = opened;
  const guilty =
    broken &&
    opened.stories.findLast(({ key, bornAtMs }) => key === broken.key && bornAtMs <= broken.atMs);
  selectStory(guilty?.cause);
  show(guilty === undefined ? 'ring' : 'requests');
};

/** `coterie inspect` serves a recording beside the page. */
const fetchRecording = async (): Promise<void> => {
  try {
    const response = await fetch(urlOf('recording.json'));
    begin((await response.json()) as Recording);
  } catch (error) {
    trouble.value = `the recording cannot be opened: ${(error as Error).message}`;
  }
};

const turnTheme = (): void => {
  const next = { system: 'light', light: 'dark', dark: 'system' }[theme.value] ?? 'system';
  theme.value = next;
  localStorage.setItem('coterie.theme', next);
};

const Help = () => (
  <dialog open class="help" aria-label="help">
    <h2>Keyboard</h2>
    <dl>
      <dt>1 – {VIEWS.length}</dt>
      <dd>views</dd>
      <dt>/</dt>
      <dd>filter or key</dd>
      <dt>↑ ↓ Enter</dt>
      <dd>rows</dd>
      <dt>← →</dt>
      <dd>steps of an open request</dd>
      <dt>Ctrl+Enter</dt>
      <dd>save an edited value</dd>
      <dt>t</dt>
      <dd>guided tour, where faults are allowed</dd>
      <dt>Esc</dt>
      <dd>close</dd>
    </dl>
    <h2>Symbols</h2>
    <p>
      ● healthy · ◐ suspect · ✕ down, as one node sees another · … silent: not known to be down, but
      sends no reports · ≠ nodes disagree · ▸ the state a machine is in · ◔ a timer fired
    </p>
    <button onClick={() => (helping.value = false)}>close</button>
  </dialog>
);

document.addEventListener('keydown', (event) => {
  const target = event.target as HTMLElement;
  // The file input keeps the focus after a recording was chosen, and takes no text.
  const typing = target.matches('input:not([type=range], [type=file]), select, textarea');
  if (event.key === 'Escape') {
    if (typing) target.blur();
    if (helping.value) helping.value = false;
    else if (tour.value !== undefined) closeTour();
    else if (view.value !== 'data') selectStory(undefined);
    // What is being edited stays until it is saved or cancelled.
    else if (!typing && document.querySelector('.editor') === null) closeInnermost();
  }
  if (typing || event.ctrlKey || event.metaKey || event.altKey) return;
  const numbered = VIEWS[Number(event.key) - 1];
  if (numbered !== undefined) show(numbered);
  else if (event.key === 't' && mayTour()) openTour();
  else if (event.key === '?') helping.value = !helping.value;
  else if (event.key === '/') {
    document.querySelector<HTMLInputElement>('main .filter')?.focus();
    event.preventDefault();
  } else if (selectedCause.value !== undefined && target.matches(':not([type=range])')) {
    const which = { ArrowLeft: 'step back', ArrowRight: 'step forward' }[event.key];
    if (which !== undefined) {
      document.querySelector<HTMLButtonElement>(`.scrubber [aria-label="${which}"]`)?.click();
    }
  }
});

followAddress();
if (location.search === '?recording') void fetchRecording();
else connect();
render(<Page />, document.getElementById('page')!);
