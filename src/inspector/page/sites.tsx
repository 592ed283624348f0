/** The sites of the cluster, how far each is behind the others, and the buttons that cut one off. */
import { computed, signal } from '@preact/signals';
import { ageText } from '../../core/base/age-text.ts';
import { bytesText } from '../../core/base/bytes-text.ts';
import { isFarBehind, siteFigures } from '../data/site-figures.ts';
import type { SiteFigures, SitePair } from '../data/site-figures.ts';
import type { Gauges } from '../data/records.ts';
import { NodeName, Panel } from './bits.tsx';
import { breakIt, serving, trouble } from './hands.ts';
import { isSilent, nodes, ring, welcome } from './store.ts';
import type { NodeSeen } from './store.ts';

/** Of a larger site, the nodes are only counted. */
const NAMES_MAX = 6;
/** The rate of bytes is the mean over this time. */
const RATE_MS = 5000;

const chosenSite = signal<string | undefined>(undefined);

/** The ring of the chosen site; by default that of the node that serves this page. */
export const shownRing = computed(
  () => ring.value?.otherSites?.find(({ site }) => site === chosenSite.value) ?? ring.value,
);

const servingGauges = (): Gauges | undefined => nodes.value.get(serving())?.gauges;

/** The site of a node, if the cluster has several. */
export const siteOf = (id: string): string | undefined => {
  const status = servingGauges()?.status;
  if (status === undefined || status.sites.length < 2) return undefined;
  return status.nodes.find((node) => node.id === id)?.site;
};

/** Chooses the site whose ring is drawn. */
export const SiteChoice = () => {
  const { site: own, otherSites } = ring.value ?? {};
  if (otherSites === undefined) return null;
  return (
    <div class="segments" role="group" aria-label="site">
      {[own, ...otherSites.map(({ site }) => site)].map((site) => (
        <button
          aria-pressed={site === shownRing.value?.site}
          onClick={() => (chosenSite.value = site)}
        >
          {site}
        </button>
      ))}
    </div>
  );
};

export const Sites = () => {
  const status = servingGauges()?.status;
  if (status === undefined || status.sites.length < 2) return null;
  const heard = [...nodes.value.values()].filter(({ id }) => !isSilent(id));
  const { sites, replication } = siteFigures(
    status,
    heard.map(({ gauges }) => gauges.status),
  );
  return (
    <Panel name="sites" title="Sites">
      {trouble.value === undefined ? null : (
        <p class="note" role="alert">
          {trouble.value}
        </p>
      )}
      <div class="scroll">
        <table class="matrix">
          <thead>
            <tr>
              <th>site</th>
              <th>nodes</th>
              <th>up</th>
              <th class="number">N</th>
              <th class="number">moving</th>
              <td />
            </tr>
          </thead>
          <tbody>
            {sites.map((site) => (
              <SiteRow site={site} />
            ))}
          </tbody>
        </table>
        <table class="matrix">
          <thead>
            <tr>
              <th>replication</th>
              <th>behind at most</th>
              <th class="number">sent</th>
              <th class="number">a second</th>
            </tr>
          </thead>
          <tbody>
            {replication.map((pair) => (
              <PairRow pair={pair} senders={heard.filter(({ id }) => siteOf(id) === pair.from)} />
            ))}
          </tbody>
        </table>
      </div>
      <p class="muted pad">
        A lag of up to 15 s is normal, and more for large sites. Writes replicate at once, but only
        a periodic comparison proves it.
      </p>
    </Panel>
  );
};

const SiteRow = ({ site }: { readonly site: SiteFigures }) => {
  const { name, n, up, moving } = site;
  const { status, faults } = servingGauges()!;
  const ids = status.nodes.filter((node) => node.site === name).map(({ id }) => id);
  const isCut = faults?.cutSites?.includes(name) === true;
  // The panel shows a refusal.
  const toggle = (): void =>
    void breakIt(serving(), { type: isCut ? 'heal-site' : 'cut-site', site: name }).catch(
      () => undefined,
    );
  return (
    <tr data-site={name}>
      <th>{name}</th>
      <td>
        <span class="buttons">
          {ids.length > NAMES_MAX ? ids.length : ids.map((id) => <NodeName id={id} />)}
        </span>
      </td>
      <td>
        <span class={`tag ${up === 0 ? 'failed' : up < ids.length ? 'slow' : 'ok'}`}>
          {up === 0 ? 'unreachable' : `${up} of ${ids.length}`}
        </span>
      </td>
      <td class="number">{n}</td>
      <td class="number">{moving}</td>
      <td>
        {welcome.value?.mayFault === true ? (
          <button class={isCut ? 'primary' : 'danger'} onClick={toggle}>
            {isCut ? 'heal' : 'cut off'}
          </button>
        ) : null}
      </td>
    </tr>
  );
};

const PairRow = ({
  pair,
  senders,
}: {
  readonly pair: SitePair;
  readonly senders: readonly NodeSeen[];
}) => {
  const { from, to, state, behindMs, sentBytes } = pair;
  const rate = senders.reduce((sum, sender) => sum + bytesPerSecond(sender, to), 0);
  const unknown = state === 'unreachable' ? `${to} is unreachable` : 'not compared yet';
  return (
    <tr data-pair={`${from} ${to}`} data-state={state}>
      <th>
        {from} → {to}
      </th>
      <td class={isFarBehind(pair) ? 'disputed' : ''}>
        {state === 'known' ? ageText(behindMs) : <span class="muted">unknown: {unknown}</span>}
      </td>
      <td class="number">{sentBytes === undefined ? '–' : bytesText(sentBytes)}</td>
      <td class="number">{sentBytes === undefined ? '–' : bytesText(rate)}</td>
    </tr>
  );
};

const bytesPerSecond = ({ gauges, history }: NodeSeen, to: string): number => {
  const sentOf = ({ status }: Gauges): number =>
    status.siteLinks.find(({ site }) => site === to)?.sentBytes ?? 0;
  const before = history.find((point) => gauges.atMs - point.gauges.atMs <= RATE_MS)?.gauges;
  if (before === undefined || before.atMs >= gauges.atMs) return 0;
  // The count begins again when the node restarts.
  return (Math.max(0, sentOf(gauges) - sentOf(before)) * 1000) / (gauges.atMs - before.atMs);
};
