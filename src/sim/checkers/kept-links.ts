/**
 * Checks that no node closes, as a duplicate, the link that its peer uses (RULES D1, D4). A pair is
 * judged from the later of its two starts until the network first fails it.
 */
import type { NodeId } from '../../core/base/ids.ts';
import { PEER_CLOSE } from '../../node/cluster/peers/peer-close.ts';
import { demand } from '../runtime/invariants.ts';
import type { SimEvent } from '../world/events.ts';
import type { Host, World } from '../world/world.ts';

const LOGGED = /^(\S+) info peer\.(linked|unlinked) (.*)$/;

const pairOf = (a: Host, b: Host): string =>
  [`${a.id} ${a.lives}`, `${b.id} ${b.lives}`].toSorted().join();

export class KeptLinks {
  readonly #world: World;
  /** The network has failed between these pairs of processes. */
  readonly #failed = new Set<string>();
  /** This maps the ids of a node and a peer to the pair of processes that last linked them. */
  readonly #linked = new Map<string, string>();

  constructor(world: World) {
    this.#world = world;
    world.network.failed = (...names) => {
      const [a, b] = names.map((name) =>
        world.hosts.find((host) => host.name === name || host.twin?.name === name),
      );
      if (a !== undefined && b !== undefined) this.#failed.add(pairOf(a, b));
    };
  }

  /** Throws InvariantBroken. */
  hear(event: SimEvent): void {
    const [, id, what, facts] = (event.type === 'said' && LOGGED.exec(event.text)) || [];
    if (facts === undefined) return;
    const { peer, code } = JSON.parse(facts) as { readonly peer: NodeId; readonly code?: number };
    const pair = pairOf(this.#world.hostOf(id as NodeId), this.#world.hostOf(peer));
    if (what === 'linked') return void this.#linked.set(`${id} ${peer}`, pair);
    if (this.#failed.has(pair) || this.#linked.get(`${id} ${peer}`) !== pair) return;
    demand(code !== PEER_CLOSE.duplicate, 'links stay', '', () => `${id} lost a link: ${facts}`);
  }
}
