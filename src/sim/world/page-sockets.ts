/**
 * Simulates the connections of one page to the nodes' client ports. Unlike the links between nodes,
 * they keep their frames in order, and lose none until they die.
 */
import type { Connection, ConnectionEvents } from '../../ports/links.ts';
import type { Host, World } from './world.ts';

const DELAY_MS = 5;
const BROKEN = 1006;

type Open = { readonly host: Host; isAlive(): boolean; dieSilently(noticedMs: number): void };

export class PageSockets {
  /** Each host has one address, which stays the same when its node moves. */
  readonly addresses: readonly string[];
  readonly #world: World;
  /** The page believes that these connections are open. */
  readonly #open = new Set<Open>();
  #onlyHost: Host | undefined;

  constructor(world: World) {
    this.#world = world;
    this.addresses = world.hosts.map(({ id }) => `ws://${id}:1`);
  }

  get areAlive(): boolean {
    return [...this.#open].every((each) => each.isAlive());
  }

  /**
   * Breaks all connections silently. The nodes notice after `noticedMs`, and until then the page
   * can reconnect only to the same node.
   */
  changeNetwork(noticedMs: number): void {
    for (const each of this.#open) {
      this.#onlyHost = each.host;
      each.dieSilently(noticedMs);
    }
    this.#world.during(noticedMs, () => (this.#onlyHost = undefined));
  }

  dial(address: string, page: ConnectionEvents): Pick<Connection, 'send' | 'close'> {
    const world = this.#world;
    const host = world.hosts[this.addresses.indexOf(address)]!;
    const { node, clock } = host;
    let session: ConnectionEvents | undefined;
    let isSilent = false;
    const arriving: (() => void)[] = [];
    const arrive = (): void => {
      if (clock.pausedForMs > 0) world.clock.schedule(arrive, clock.pausedForMs + DELAY_MS);
      else arriving.shift()!();
    };
    const toNode = (task: () => void): void => {
      arriving.push(task);
      world.clock.schedule(arrive, DELAY_MS);
    };
    const toPage = (task: () => void): void => {
      if (!isSilent) world.clock.schedule(() => this.#open.has(open) && task(), DELAY_MS);
    };
    const endSession = (): void =>
      toNode(() => {
        if (host.node === node) session?.closed(BROKEN, '');
        session = undefined;
      });
    const hangUp = (code = BROKEN, reason = ''): void => {
      endSession();
      toPage(() => this.#open.delete(open) && page.closed(code, reason));
    };
    const open: Open = {
      host,
      isAlive: () => !isSilent && host.node === node && node?.state !== 'stopped',
      dieSilently: (noticedMs) => {
        if (session === undefined) return;
        isSilent = true;
        world.during(noticedMs, endSession);
      },
    };
    this.#open.add(open);
    toNode(() => {
      const isInReach = open.isAlive() && (this.#onlyHost ?? host) === host;
      if (!isInReach || node?.state !== 'serving') return hangUp();
      session = node.clientPort.accept({
        remote: 'page',
        send: (frame) => toPage(() => page.received(new Uint8Array(frame))),
        greeted: () => undefined,
        bufferedBytes: () => 0,
        close: hangUp,
        terminate: hangUp,
      });
      toPage(() => page.opened());
    });
    return {
      send: (frame) => toNode(() => open.isAlive() && session?.received(frame)),
      close: () => {
        this.#open.delete(open);
        if (!isSilent) endSession();
      },
    };
  }
}
