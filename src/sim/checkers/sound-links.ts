/**
 * Tells when P1 promises that messages get from one node to another: both take each other for up,
 * and the network carries all their frames in order and in time. Neither a join, nor a leave, nor a
 * start is an excuse.
 */
import type { NodeId } from '../../core/base/ids.ts';
import type { SimEvent } from '../world/events.ts';
import type { Host, World } from '../world/world.ts';

/** A view is what a process has logged about a peer. `life` is the peer's life at the last link. */
type View = { isLinked: boolean; isDown: boolean; life?: number };

/** After trouble, nodes need this long to repeat their announcements. */
const RECOVERY_MS = 1500;
/** A link that opens so soon after a node has begun to serve is part of its start. */
const START_MS = 800;

const LOGGED = /^(\S+) \w+ (node\.serving|peer\.(?:linked|unlinked|down|recovered)) (.*)$/;

const pairOf = (a: string, b: string): string => (a < b ? `${a} ${b}` : `${b} ${a}`);

/** A link to a former start is yet to be replaced, and messages wait for that (RULES D4). */
const knowsStartOf = (host: Host, peer: Host): boolean =>
  host.node?.startOfPeer(peer.id) === peer.node?.startId;

export class SoundLinks {
  readonly #world: World;
  /** The views are keyed by the id of the node, and then by that of the peer. */
  readonly #views = new Map<string, Map<string, View>>();
  readonly #servingSinceMs = new Map<string, number>();
  /** The times are keyed by the pair of the hosts' names. */
  readonly #troubledAtMs = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
    world.observe((event) => this.#hear(event));
    world.network.troubled = (from, to) => this.#trouble(from, to);
  }

  /** Returns whether the link between two nodes has been sound from `sinceMs` until now. */
  isSound(a: Host, b: Host, sinceMs: number): boolean {
    const troubledAtMs = this.#troubledAtMs.get(pairOf(a.name, b.name)) ?? -Infinity;
    const views = [this.#viewOf(a.id, b.id), this.#viewOf(b.id, a.id)];
    return (
      troubledAtMs < sinceMs - RECOVERY_MS &&
      knowsStartOf(a, b) &&
      knowsStartOf(b, a) &&
      views.every(({ isLinked, isDown }) => isLinked && !isDown)
    );
  }

  #hear(event: SimEvent): void {
    if (event.type === 'started') return this.#started(event.host);
    const [, id = '', what, facts = ''] = (event.type === 'said' && LOGGED.exec(event.text)) || [];
    if (what === undefined) return;
    const world = this.#world;
    const { nowMs } = world.clock;
    if (what === 'node.serving') return void this.#servingSinceMs.set(id, nowMs);
    const host = world.hostOf(id as NodeId);
    const peer = world.hostOf((JSON.parse(facts) as { readonly peer: NodeId }).peer);
    const view = this.#viewOf(id, peer.id);
    if (what.endsWith('linked')) view.isLinked = what === 'peer.linked';
    else view.isDown = what === 'peer.down';
    if (what === 'peer.linked') view.life = peer.lives;
    const isStarting = (each: Host): boolean =>
      nowMs - (this.#servingSinceMs.get(each.id) ?? Infinity) < START_MS;
    const isLoss = what === 'peer.unlinked' || what === 'peer.down';
    const isTrouble = isLoss ? view.life === peer.lives : !isStarting(host) && !isStarting(peer);
    if (isTrouble) this.#trouble(host.name, peer.name);
  }

  /** Forgets the link failures from before the node's restart. */
  #started({ id, name }: Host): void {
    this.#views.delete(id);
    this.#servingSinceMs.delete(id);
    for (const other of this.#world.hosts) this.#troubledAtMs.delete(pairOf(name, other.name));
  }

  #trouble(from: string, to: string): void {
    this.#troubledAtMs.set(pairOf(from, to), this.#world.clock.nowMs);
  }

  #viewOf(node: string, peer: string): View {
    const views = this.#views.get(node) ?? new Map<string, View>();
    const view = views.get(peer) ?? { isLinked: false, isDown: false };
    this.#views.set(node, views.set(peer, view));
    return view;
  }
}
