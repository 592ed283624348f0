/** The flag `--sites` of `coterie cluster`. */
import { InvalidArgumentError } from 'commander';
import { SITE_NAME_SHAPE, isSiteName } from '../../core/ring/sites.ts';

/** Returns the site of each node: `eu=2,us=1` gives eu, eu, us. */
export const siteOfEachNode = (text: string): readonly string[] => {
  const sites = text.split(',').map((entry) => {
    const [, name, count] = /^([^=]*)=([1-9]\d?)$/.exec(entry.trim()) ?? [];
    if (isSiteName(name)) return { name, count: Number(count) };
    throw new InvalidArgumentError(
      `expected name=nodes, such as eu=3,us=3, with names of ${SITE_NAME_SHAPE}; ` +
        `found ${JSON.stringify(entry)}`,
    );
  });
  if (new Set(sites.map(({ name }) => name)).size < sites.length) {
    throw new InvalidArgumentError('expected each site once');
  }
  return sites.flatMap(({ name, count }) => Array.from({ length: count }, () => name));
};
