/** `coterie ring`: how much each node holds, and who owns a key. */
import type { Command } from 'commander';
import type { Client } from '../../client/index.ts';
import type { RingOwners, RingShown } from '../../node/clients/admin/operator-commands.ts';
import { integer, usage } from '../shared/exit.ts';
import { keyFrom, withKey } from '../shared/key-input.ts';
import type { KeyFlags } from '../shared/key-input.ts';
import { ask, showing, shows } from './operator.ts';
import type { OperatorFlags } from './operator.ts';
import { byName, tableText } from '../shared/table.ts';

type OwnersFlags = OperatorFlags &
  KeyFlags & { readonly key?: string; readonly partition?: number };

export const addRingCommand = (program: Command): void => {
  const ring = program
    .command('ring')
    .description('show partition ownership in the site of the node at --url');
  shows(ring.command('show'), 'ring show')
    .description('show how many partitions each node owns, is the first owner of, and should own')
    .action((flags: OperatorFlags) =>
      showing(flags, (client) => ask<RingShown>(client, 'ring.show'), ringText),
    );
  shows(withKey(ring.command('owners')), 'ring owners --key cart:alice')
    .description('show the owners (replica nodes) of a key, a partition, or every partition')
    .option('--key <key>', 'only this key')
    .option('--partition <p>', 'only this partition', integer)
    .action((flags: OwnersFlags) => {
      const { partition } = flags;
      const key = flags.key === undefined ? undefined : keyFrom(flags.key, flags);
      if (key !== undefined && partition !== undefined)
        throw usage('give --key or --partition, not both');
      return showing(flags, (client) => ownersOf(client, key, partition), ownersText);
    });
};

/** The owners of a key, of a partition or, fetched by the page, of all partitions. */
export const ownersOf = async (
  client: Client,
  key?: Uint8Array,
  partition?: number,
): Promise<RingOwners> => {
  if (key !== undefined) return ask<RingOwners>(client, 'ring.owners', { key });
  const one = { from: partition ?? 0, ...(partition === undefined ? {} : { many: 1 }) };
  let found = await ask<RingOwners>(client, 'ring.owners', one);
  while (partition === undefined && found.owners.length < found.partitions) {
    const page = await ask<RingOwners>(client, 'ring.owners', { from: found.owners.length });
    if (page.owners.length === 0) break;
    found = { ...page, owners: [...found.owners, ...page.owners] };
  }
  return found;
};

const ringText = ({ node, site, partitions, n, moving, nodes }: RingShown): string => {
  const head = ['NODE', 'HEALTH', 'ZONE', 'WEIGHT', 'OWNS', 'FIRST OWNER', 'TARGET'];
  const rows = nodes.map(({ id, health, zone, weight, owns, leads, target }) => [
    id + (id === node ? ' *' : ''),
    health,
    zone,
    String(weight),
    String(owns),
    String(leads),
    String(target),
  ]);
  const facts = `${partitions} partitions, N = ${n}, ${moving} moving`;
  const where = site === undefined ? '' : `site ${site}: `;
  return `${where}${facts}\n${tableText(head, byName(rows))}`;
};

const ownersText = ({ site, owners }: RingOwners): string =>
  (site === undefined ? '' : `site ${site}\n`) +
  tableText(
    ['PARTITION', 'OWNERS', 'ARRIVING', 'VERSION'],
    owners.map(({ partition, owners: names, newcomers, version }) => [
      String(partition),
      names.join(' ') || '-',
      newcomers.join(' ') || '-',
      String(version),
    ]),
  );
