/** How a seed spreads its nodes over sites. */
import { DEFAULT_SITE } from '../../core/ring/sites.ts';
import { randomStream } from '../runtime/random.ts';

export type SiteLayout = {
  /** The site of each node, founders first. */
  readonly sites: readonly string[];
  readonly founders: number;
  readonly siteN: Readonly<Record<string, number>>;
  readonly siteDelayMs: number;
};

/** The cluster as it would be without sites. It becomes the first site. */
type FirstSite = { readonly founders: number; readonly spares: number; readonly n: number };

/** Two sites found the cluster, or one; sometimes a further one waits to be added. */
export const siteLayoutOf = (seed: number, { founders, spares, n }: FirstSite): SiteLayout => {
  const random = randomStream(seed, 'site layout');
  const nodesOf = (site: string, count: number): readonly string[] =>
    Array.from({ length: count }, () => site);
  const isSecondAdded = random.fraction() < 0.4;
  const first = isSecondAdded ? DEFAULT_SITE : 'eu';
  const second = nodesOf('us', 2 + random.integer(3));
  const third = nodesOf('asia', random.fraction() < 0.2 ? 2 : 0);
  const founding = [...nodesOf(first, Math.min(founders, 5)), ...(isSecondAdded ? [] : second)];
  const joining = Array.from({ length: Math.min(spares, 2) }, (_, i) => (i === 0 ? first : 'us'));
  return {
    sites: [...founding, ...joining, ...(isSecondAdded ? second : []), ...third],
    founders: founding.length,
    siteN: random.fraction() < 0.3 ? { us: Math.min(n, 2) } : {},
    siteDelayMs: [0, 10, 40, 150][random.integer(4)]!,
  };
};
