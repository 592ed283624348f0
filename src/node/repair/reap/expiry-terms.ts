/**
 * When an expired typed key may be deleted (RULES A18). A renewal was acknowledged by W nodes of one
 * site, which may have been fallbacks. So fewer than W nodes in each site may fail to confirm.
 */
import type { NodeId } from '../../../core/base/ids.ts';
import { removedState } from '../../../core/datatypes/expired.ts';
import { defaultsOf } from '../../requests/coordinator/prefix-defaults.ts';
import { nodesIn } from '../../runtime/ring/rings.ts';
import type { SiteRing } from '../../runtime/ring/rings.ts';
import type { DeleteBatchDependencies, DeleteTerms } from './delete-batch.ts';

type Dependencies = Pick<DeleteBatchDependencies, 'config' | 'prefixDefaults' | 'ring' | 'trace'>;

export const expiryTerms = ({ config, prefixDefaults, ring, trace }: Dependencies): DeleteTerms => {
  const nodesOfSite = new WeakMap<SiteRing, readonly NodeId[]>();
  return {
    countsSelf: true,
    bytesMax: () => Infinity,
    mayDelete: ({ key, partition }, confirms) => {
      const w = Math.min(config.defaultW, defaultsOf(prefixDefaults, key).w ?? Infinity);
      const isEnoughIn = (site: SiteRing): boolean => {
        if (!nodesOfSite.has(site)) nodesOfSite.set(site, nodesIn(site));
        const missing = nodesOfSite.get(site)!.filter((node) => !confirms(node));
        return missing.length < Math.min(w, site.table[partition]?.length || site.n);
      };
      return ring.sites().every(isEnoughIn) && ring.leavers().every(confirms);
    },
    deletedState: removedState,
    deleted: (key) => trace.log('debug', 'delete.expired', { key }),
  };
};
