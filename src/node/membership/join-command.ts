/** The command that an operator runs to let a waiting node in. */
import type { NodeId } from '../../core/base/ids.ts';

/** The failure domain and the share of data that a node was started with. */
export type Place = { readonly zone?: string | undefined; readonly weight?: number | undefined };

export const joinCommand = (node: NodeId, { zone, weight }: Place = {}): string =>
  `coterie node join ${node}` +
  (zone === undefined ? '' : ` --zone ${zone}`) +
  (weight === undefined ? '' : ` --weight ${weight}`);
