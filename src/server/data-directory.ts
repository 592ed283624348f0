/** Makes sure that a node starts only on its own data, of its own cluster. */
import { DataDirectoryError } from '../adapters/data-lock.ts';
import { systemRandom } from '../adapters/system-random.ts';
import { hexOf, nodeId } from '../core/base/ids.ts';
import type { NodeId } from '../core/base/ids.ts';
import { parseFounders } from '../core/ring/members.ts';
import type { Founder, History } from '../core/ring/members.ts';
import type { NodeOptions } from './node-options.ts';
import { formatFault, loadBook, loadIdentity } from '../node/storage/book-store.ts';
import type { Storage } from '../ports/storage.ts';
import { readStored } from './storage.ts';

/** What a node is told about itself. */
export type Claim = {
  readonly dataDir: string;
  readonly id: NodeId | undefined;
  /** The founders in --bootstrap. */
  readonly founders: readonly Founder[] | undefined;
  readonly seeds: readonly string[];
  /** Of a node that founds a cluster alone. */
  readonly zone: string;
  readonly weight: number;
  readonly clusterName: string | undefined;
};

/**
 * Throws RangeError for an invalid id or list of founders, and for a node that is not listed and
 * has no seeds: it would be alone.
 */
export const claimOf = (
  options: Pick<
    NodeOptions,
    'dataDir' | 'id' | 'bootstrap' | 'seeds' | 'zone' | 'weight' | 'clusterName'
  >,
): Claim => {
  const id = options.id === undefined ? undefined : nodeId(options.id);
  const founders = options.bootstrap === undefined ? undefined : parseFounders(options.bootstrap);
  const { dataDir, seeds = [], zone = 'default', weight = 1, clusterName } = options;
  if (id !== undefined && seeds.length === 0 && !isListed(founders, id)) {
    const choice =
      'list it to make it one of the first nodes, or give --seed to have it join later';
    throw new RangeError(`--bootstrap does not list ${id}: ${choice}`);
  }
  return { dataDir, id, founders, seeds, zone, weight, clusterName };
};

const isListed = (founders: readonly Founder[] | undefined, id: NodeId): boolean =>
  founders === undefined || founders.some((founder) => founder.id === id);

/**
 * Returns the id of the node that starts on `storage`, and the founders if it has to found its
 * cluster now. Throws RangeError if founders are listed and the node does not say which it is,
 * DataDirectoryError for damaged data, and for that of another node, another cluster or a later format.
 */
export const claimDataDirectory = (
  storage: Storage,
  { dataDir, id: wanted, founders, seeds, zone, weight, clusterName }: Claim,
): { readonly id: NodeId; readonly founders: readonly Founder[] | undefined } => {
  const earlier = readStored(dataDir, () => loadIdentity(storage));
  const id = wanted ?? nodeId(earlier?.id ?? randomId());
  if (wanted === undefined && !isListed(founders, id)) {
    throw new RangeError(`--bootstrap does not list ${id}: give --id`);
  }
  const { history } = readStored(dataDir, () => loadBook(storage));
  refuseOtherCluster(dataDir, history, founders, clusterName);
  const unreadable = formatFault(earlier, history);
  if (unreadable !== undefined) throw foreign(dataDir, unreadable);
  const owner = earlier?.id ?? id;
  if (owner !== id) throw foreign(dataDir, `it belongs to node ${owner}, not to ${id}`);
  // All nodes may be started with the same list: those not on it join later.
  if (history.length > 0 || !isListed(founders, id)) return { id, founders: undefined };
  const alone = () => parseFounders(`${id}@${zone}*${weight}`);
  return { id, founders: founders ?? (seeds.length === 0 ? alone() : undefined) };
};

/** Throws if the directory holds the history of a cluster other than the options say. */
const refuseOtherCluster = (
  dataDir: string,
  history: History,
  asked: readonly Founder[] | undefined,
  clusterName: string | undefined,
): void => {
  const created = history.find((event) => event.type === 'create');
  if (created?.type !== 'create') return;
  const idsOf = (founders: readonly Founder[]) => [...founders.map(({ id }) => id)].sort().join();
  const founders = idsOf(created.founders);
  if (asked !== undefined && idsOf(asked) !== founders) {
    throw foreign(dataDir, `it holds the cluster of ${founders}, not of ${idsOf(asked)}`);
  }
  if (clusterName !== undefined && clusterName !== created.clusterName) {
    throw foreign(dataDir, `it holds cluster ${created.clusterName}, not ${clusterName}`);
  }
};

const foreign = (path: string, reason: string): DataDirectoryError =>
  new DataDirectoryError({ type: 'unusable', path, reason });

const randomId = (): string => `node-${hexOf(systemRandom.bytes(4))}`;
