/**
 * The feed of the pages this node serves: one socket for each viewer, who sees every node of the
 * cluster through this one. A viewer has credit: it says how many records it has drawn, and records
 * beyond a window are dropped and counted, so that a slow or hostile one costs bounded memory. What
 * this node forbids its pages to do or see, they cannot get from another node either.
 */
import type { NodeId } from '../core/base/ids.ts';
import type { Node } from '../node/node.ts';
import type { AdminSocket, AdminSocketEvents } from '../ports/admin.ts';
import type { ObserverGuard } from '../node/runtime/telemetry/observer-guard.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { PeerMessage } from '../wire/peer-messages.ts';
import type { DataSession } from './data-session.ts';
import type { Desk } from './desk.ts';
import type { Ask, FeedMessage, Gauges, PageMessage, Tell } from './data/records.ts';
import { verdictOf } from './data/verdict.ts';
import { mayGuestAsk, toldToGuest } from './guests.ts';

export type FeedParts = {
  readonly self: NodeId;
  readonly node: Node;
  readonly desk: Desk;
  readonly clock: Clock;
  readonly guard: ObserverGuard;
  readonly mayFault: boolean;
  readonly valuesShown: boolean;
  readonly openData: (viewer: string) => DataSession;
};

type Viewer = {
  readonly name: string;
  readonly socket: AdminSocket;
  sampleEvery: number;
  /** Records sent that it has not yet reported as drawn. */
  owed: number;
  dropped: number;
  /** Questions it may still ask in this second. */
  asksLeft: number;
  /** Opened by the first question of its Data view. */
  data?: DataSession;
};

const LEASE_RENEWAL_MS = 1000;
/** Older gauges have no part in the verdict. */
const REPORT_AGE_MS_MAX = 4000;
/** Records under way to one viewer; a page draws this many in about a second. */
const WINDOW_RECORDS = 6000;
const SOCKET_BYTES_MAX = 4 * 1024 * 1024;
const VIEWERS_MAX = 16;
const ASKS_PER_SECOND_MAX = 200;
export const FEED_CLOSE = { malformed: 1008, tooMany: 1013, full: 4413, flood: 4429 } as const;

export class Feed {
  readonly #parts: FeedParts;
  readonly #viewers = new Map<string, Viewer>();
  readonly #reports = new Map<NodeId, { readonly gauges: Gauges; readonly atMs: number }>();
  #timer: Timer | undefined;
  #named = 0;

  constructor(parts: FeedParts) {
    this.#parts = parts;
  }

  /** A page opened its socket. */
  readonly accept = (socket: AdminSocket): AdminSocketEvents => {
    const { self, mayFault, valuesShown, clock } = this.#parts;
    if (this.#viewers.size >= VIEWERS_MAX) {
      socket.close(FEED_CLOSE.tooMany, `this node has reached the limit of ${VIEWERS_MAX} viewers`);
      return { received: () => undefined, closed: () => undefined };
    }
    // Never the name of a viewer from a former life: its leases may still be in force elsewhere.
    const name = `${self} ${clock.wallMs()} ${++this.#named}`;
    const viewer: Viewer = {
      name,
      socket,
      sampleEvery: 100,
      owed: 0,
      dropped: 0,
      asksLeft: ASKS_PER_SECOND_MAX,
    };
    this.#viewers.set(name, viewer);
    const asGuest = socket.role === 'guest' && ({ isGuest: true, valuesShown: false } as const);
    send(viewer, { type: 'welcome', node: self, mayFault, valuesShown, ...asGuest });
    this.#renew(viewer);
    this.#timer ??= this.#renewLater();
    return {
      received: (text) => this.#received(viewer, text),
      closed: () => this.#leave(viewer),
    };
  };

  /** A question from another node's feed, or an answer from its desk. */
  receive(from: NodeId, message: PeerMessage): void {
    const { desk, node } = this.#parts;
    if (message.type === 'inspect.ask') {
      const { viewer } = message;
      desk.ask(viewer, message.ask as Ask, (tell) =>
        node.sendTo(from, { type: 'inspect.tell', viewer, tell }),
      );
    } else if (message.type === 'inspect.tell') {
      const viewer = this.#viewers.get(message.viewer);
      if (viewer !== undefined) this.#tell(viewer, from, message.tell as Tell);
    }
  }

  close(): void {
    if (this.#timer !== undefined) this.#parts.clock.clearTimeout(this.#timer);
    for (const { data } of this.#viewers.values()) data?.close();
    this.#viewers.clear();
  }

  #received(viewer: Viewer, text: string): void {
    try {
      const message = JSON.parse(text) as PageMessage;
      // A page acknowledges each node's records: in a big cluster that is often.
      if (message.type !== 'taken' && --viewer.asksLeft < 0) {
        viewer.socket.close(FEED_CLOSE.flood, 'too many questions');
      } else this.#obey(viewer, message);
    } catch {
      viewer.socket.close(FEED_CLOSE.malformed, 'the page sent a malformed message');
    }
  }

  #obey(viewer: Viewer, message: PageMessage): void {
    switch (message.type) {
      case 'watch':
        // Every node is told, in each lease.
        viewer.sampleEvery = checkedCount(message.sampleEvery);
        this.#renew(viewer);
        return;
      case 'taken':
        viewer.owed = Math.max(0, viewer.owed - checkedCount(message.records));
        return;
      case 'ask':
        if (!isQuestion(message.ask)) throw new RangeError('no question');
        this.#askFor(viewer, message.node as NodeId, message.ask);
        return;
      default:
        throw new RangeError('no such message');
    }
  }

  /** Passes on a question of the page, unless it may not ask that. */
  #askFor(viewer: Viewer, to: NodeId, ask: Ask): void {
    const { mayFault, self } = this.#parts;
    if (viewer.socket.role === 'guest' && !mayGuestAsk(ask)) {
      const reason = "this may show keys or values, so it needs an admin's token";
      return this.#tell(viewer, to, { type: 'refused', id: 'id' in ask ? ask.id : 0, reason });
    }
    if (ask.type === 'data') return this.#askData(viewer, ask);
    if (mayFault || (ask.type !== 'fault' && ask.type !== 'operate')) {
      return this.#ask(viewer, to, ask);
    }
    const reason = `this page cannot inject faults or write keys, because ${self} was started without --allow-faults`;
    this.#tell(viewer, to, { type: 'refused', id: ask.id, reason });
  }

  #askData(viewer: Viewer, { id, request }: Extract<Ask, { type: 'data' }>): void {
    const { self, openData, guard } = this.#parts;
    if (!this.#viewers.has(viewer.name)) return;
    const tell = (told: Tell): void => guard(() => this.#tell(viewer, self, told));
    (viewer.data ??= openData(viewer.name)).answer(request).then(
      (answer) => tell({ type: 'answer', id, answer }),
      (error: Error) => tell({ type: 'refused', id, reason: error.message }),
    );
  }

  #ask(viewer: Viewer, to: NodeId, ask: Ask): void {
    const { self, desk, node } = this.#parts;
    const { name } = viewer;
    if (to === self) desk.ask(name, ask, (tell) => this.#tell(viewer, self, tell));
    else node.sendTo(to, { type: 'inspect.ask', viewer: name, ask });
  }

  #renew(viewer: Viewer): void {
    const { nodes } = this.#parts.node.status();
    const free = Math.max(0, WINDOW_RECORDS - viewer.owed);
    const recordsMax = Math.ceil(free / Math.max(1, nodes.length));
    const { sampleEvery } = viewer;
    for (const { id } of nodes) this.#ask(viewer, id, { type: 'lease', sampleEvery, recordsMax });
  }

  #leave(viewer: Viewer): void {
    this.#viewers.delete(viewer.name);
    viewer.data?.close();
    for (const { id } of this.#parts.node.status().nodes) this.#ask(viewer, id, { type: 'leave' });
  }

  #renewLater(): Timer {
    return this.#parts.clock.setTimeout(() => {
      this.#timer = this.#viewers.size > 0 ? this.#renewLater() : undefined;
      for (const viewer of this.#viewers.values()) {
        viewer.asksLeft = ASKS_PER_SECOND_MAX;
        this.#renew(viewer);
      }
    }, LEASE_RENEWAL_MS);
  }

  /** Keeps the gauges of each node, and adds the verdict on all of them to those of this one. */
  #withVerdict(node: NodeId, tell: Tell): Tell {
    if (tell.type !== 'gauges') return tell;
    const { self, clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    this.#reports.set(node, { gauges: tell.gauges, atMs: nowMs });
    if (node !== self) return tell;
    for (const [id, { atMs }] of this.#reports) {
      if (nowMs - atMs > REPORT_AGE_MS_MAX) this.#reports.delete(id);
    }
    const { status } = tell.gauges;
    // The last report of a node that has been lost since would pass for a sign of life.
    const others = status.nodes.flatMap(({ id, health }) =>
      health === 'healthy' ? (this.#reports.get(id)?.gauges.status ?? []) : [],
    );
    return { ...tell, verdict: verdictOf(status, others) };
  }

  #tell(viewer: Viewer, node: NodeId, told: Tell): void {
    const tell = this.#withVerdict(node, viewer.socket.role === 'guest' ? toldToGuest(told) : told);
    const { valuesShown } = this.#parts;
    const full = viewer.socket.bufferedBytes() > SOCKET_BYTES_MAX;
    if (tell.type === 'gauges' && full) return;
    if (tell.type !== 'records') {
      // It asks without reading, and answers cannot be dropped as records can.
      if (full) viewer.socket.close(FEED_CLOSE.full, 'the page reads its answers too slowly');
      else send(viewer, { type: 'tell', node, tell }, valuesShown ? undefined : withoutValues);
      return;
    }
    viewer.dropped += tell.dropped;
    if (full) {
      viewer.dropped += tell.records.length;
      return;
    }
    // Stories come all the same: each is told only once.
    const fits = viewer.owed + tell.records.length <= WINDOW_RECORDS;
    const records = fits ? tell.records : [];
    const dropped = viewer.dropped + tell.records.length - records.length;
    viewer.owed += records.length;
    viewer.dropped = 0;
    send(viewer, { type: 'tell', node, tell: { ...tell, records, dropped } });
  }
}

type Shown = (name: string, value: unknown) => unknown;

/** `shown` replaces or omits fields, as in JSON.stringify. */
const send = ({ socket }: Viewer, message: FeedMessage, shown?: Shown): void =>
  socket.send(JSON.stringify(message, shown));

/** Only answers have values: the `text` of a sibling or a row, and the `values` of a key. */
const withoutValues: Shown = (name, value) =>
  name === 'text' || name === 'values' ? undefined : value;

const checkedCount = (found: unknown): number => {
  if (typeof found === 'number' && found >= 0) return found;
  throw new RangeError('no count');
};

/** Shallow, since it is passed on as it is, perhaps encoded for another node. */
const isQuestion = (ask: Partial<Ask> | null): boolean =>
  typeof ask?.type === 'string' && isShallow(ask, DEPTH_MAX);

const isShallow = (value: unknown, levels: number): boolean =>
  typeof value !== 'object' ||
  value === null ||
  (levels > 0 && Object.values(value).every((each) => isShallow(each, levels - 1)));
const DEPTH_MAX = 8;
