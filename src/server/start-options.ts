/** What `startNode` accepts. `NodeOptions` keeps `bootstrap` as text, for programs that read it. */
import type { NodeOptions } from './node-options.ts';
import type { TemporaryNodeOptions } from './temporary-node.ts';

type WithList<Options> = Omit<Options, 'bootstrap'> & {
  /** The founders of a new cluster, in an array or separated by commas. */
  readonly bootstrap?: string | readonly string[] | undefined;
};

/**
 * `Parameters<typeof startNode>` takes the last signature. As methods, both signatures accept a mock
 * that takes only text. `option-values.ts` turns the array into text.
 */
export type StartNode<Running> = {
  start(options: WithList<NodeOptions> | WithList<TemporaryNodeOptions>): Promise<Running>;
  start(options: NodeOptions | TemporaryNodeOptions): Promise<Running>;
}['start'];
