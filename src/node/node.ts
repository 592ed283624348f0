/**
 * One node, from start to stop. It is handed its ports, so the same node runs on real disks and
 * sockets and in the simulator.
 *
 *   organs.ts           what it is made of        mailroom.ts                  where peers' messages go
 *   supervision.ts      its long-lived actors     clients/compose-clients.ts   what clients talk to
 */
import type { AnyActorRef } from 'xstate';
import type { NodePorts, Tell } from '../../actors/node.ts';
import type { Book } from '../core/ring/gossip.ts';
import { hexOf, partitionId, startId } from '../core/base/ids.ts';
import type { Key, NodeId, PartitionId } from '../core/base/ids.ts';
import { knownOf } from '../core/ring/members.ts';
import type {
  Announcement,
  Farewell,
  MembershipChange,
  MembershipEvent,
} from '../core/ring/members.ts';
import type { RecordOfKey } from '../core/record/record.ts';
import type { Metric } from '../ports/metric.ts';
import type { ClientHandler } from '../wire/client-messages.ts';
import type { PeerMessage } from '../wire/peer-messages.ts';
import { runAdminCommand } from './capability/admin-commands.ts';
import type { AdminCommands } from './capability/admin-commands.ts';
import { formatFor, lastEnd, loadIdentity, saveBook, saveIdentity } from './storage/book-store.ts';
import type { Identity } from './storage/book-store.ts';
import type { ClientPort } from './client-api/client-port.ts';
import { composeClients } from './compose-clients.ts';
import { Departure } from './transfer/departure.ts';
import { handHintsOver } from './handoff/hand-over.ts';
import { handOn } from './mailroom.ts';
import type { MailParts } from './mailroom.ts';
import { metricsOf } from './metrics.ts';
import { statusOf } from './status-of.ts';
import type { HintGauge } from './storage/hint-store.ts';
import { nodeCommands } from './node-commands.ts';
import type { NodeParts } from './node-parts.ts';
import type { RecordStore } from './storage/record-store.ts';
import { composeOrgans } from './organs.ts';
import type { Organs } from './organs.ts';
import type { Reply } from './peers/peers.ts';
import { ringVersionOf } from './client-api/ring-answer.ts';
import type { RingView } from './ring/ring-view.ts';
import type { NodeState, Status } from './telemetry/status.ts';
import { superviseOrgans } from './supervision.ts';
import type { Supervisor } from './supervision.ts';

export class Node {
  readonly handler: ClientHandler;
  readonly clientPort: ClientPort;
  readonly #parts: NodeParts;
  readonly #organs: Organs;
  readonly #departure: Departure;
  readonly #mail: MailParts;
  readonly #supervisor: Supervisor;
  /** As it was last given to the storage. */
  #identity: Identity;
  readonly #commands: AdminCommands;
  readonly #earlier: Identity | undefined;
  #state: NodeState = 'joining';
  /** Its state before a removal, which the history may still undo. */
  #asMember: 'joining' | 'serving' = 'joining';
  /** The ring version clients were last told. */
  #announced = 0;
  #onStopped: (() => void) | undefined;

  /** Throws Error if the storage belongs to another node id. */
  constructor(parts: NodeParts) {
    this.#parts = parts;
    const { self, random, storage } = parts;
    const earlier = loadIdentity(storage);
    this.#earlier = earlier;
    if (earlier !== undefined && earlier.id !== self) {
      throw new Error(`this data directory belongs to node ${earlier.id}, not to ${self}`);
    }
    const incarnation = (earlier?.incarnation ?? 0) + 1;
    const start = startId(hexOf(random.bytes(8)));
    this.#organs = composeOrgans(
      parts,
      { start, incarnation },
      {
        tell: this.#tell,
        ringChanged: () => this.#ringChanged(),
        outlived: (announcement) => this.#outlived(announcement),
        issue: (event) => this.#issue(event),
        gossip: () => this.#gossip(),
        receive: (from, message, reply) => this.#hear(from, message, reply),
        retired: (by) => this.#retire(by),
        failed: (reason) => this.#fail(reason),
      },
    );
    const format = formatFor(this.#organs.map.book.history);
    this.#identity = { id: self, incarnation, format, life: 'running' };
    const clients = composeClients(parts, this.#organs, {
      state: () => this.#state,
      status: () => this.status(),
      admin: (request, reply) => runAdminCommand(this.#commands, request, reply),
    });
    this.handler = clients.handler;
    this.clientPort = clients.port;
    this.#departure = this.#departureOf();
    this.#mail = {
      organs: this.#organs,
      tell: this.#tell,
      watch: parts.watch,
      state: () => this.#state,
      isSilent: () => this.#departure.isSilent,
    };
    this.#supervisor = superviseOrgans(parts, this.#organs, this.#life, {
      tell: this.#tell,
      saveBook: (book, saved) => this.#saveBook(book, saved),
      failed: (reason) => this.#fail(reason),
    });
    this.#commands = nodeCommands(parts, this.#organs, {
      supervisor: this.#supervisor,
      state: () => this.#state,
      issue: (event, inForce) => this.#issue(event, inForce),
    });
    parts.watch?.supervises(this.#supervisor);
  }

  get state(): NodeState {
    return this.#state;
  }

  /** How many more members it must meet, since its start, to have a default write quorum. */
  get missingForQuorum(): number {
    const { self, config } = this.#parts;
    const { ring, peers } = this.#organs;
    const { members, n } = ring.inForce;
    const met = members.filter(({ id }) => id === self || peers.hasMet(id));
    return Math.max(0, Math.min(config.defaultW, n, members.length) - met.length);
  }

  /** Persists who this node is, then listens, greets its peers and serves as soon as it may. */
  start(): void {
    const { storage, links, seeds, advertise, trace } = this.#parts;
    this.#mark('running');
    const { incarnation } = this.#identity;
    trace.log('info', 'node.started', {
      ...{ address: advertise, incarnation, after: lastEnd(this.#earlier) },
      hints: this.#organs.store.hints.total,
      incomplete: this.#organs.completeness.missing().length,
      fileBytes: storage.usage().fileBytes,
    });
    this.#saveBook(this.#organs.map.book, () => {
      // Before any actor: one that finds a damaged row writes marks that vouch for this file.
      this.#organs.completeness.begin();
      this.#supervisor.start();
      if (this.#organs.completeness.isCopy) this.#tell('antiEntropy', { type: 'exchange.wanted' });
      links.listen((connection, purpose) =>
        purpose === 'peer'
          ? this.#organs.peers.accept(connection)
          : this.clientPort.accept(connection),
      );
      for (const seed of seeds) if (seed !== advertise) this.#organs.peers.keepConnected(seed);
      this.#ringChanged();
    });
  }

  /** Issues an operator's change here; returns the reason if the change would have no effect. */
  changeMembership(change: MembershipChange): string | undefined {
    const event = this.#organs.map.eventOf(change);
    if (typeof event === 'string') return event;
    this.#issue(event);
    return undefined;
  }

  #issue(event: MembershipEvent, inForce?: () => void): void {
    this.#organs.map.noteIssued(event, inForce);
    this.#tell('membership', { type: 'change.issued', event });
  }

  /** Refuses new requests, finishes those in flight and commits the buffer, then calls `done`. */
  stop(done: () => void): void {
    this.#onStopped = done;
    if (this.#state === 'stopped') this.#finish();
    else this.#supervisor.send({ type: 'node.drain' });
  }

  status(): Status {
    const { self, place } = this.#parts;
    const { sessions } = this.clientPort;
    return statusOf({ ...this.#organs, self, place, state: this.#state, sessions });
  }

  /** Also asks the peers for the time: the next call reports how far their clocks are off. */
  metrics(): readonly Metric[] {
    const { peers, clocks } = this.#organs;
    for (const peer of peers.linked) peers.send(peer, clocks.question());
    const { storage } = this.#parts;
    return metricsOf({ ...this.#organs, storage, state: this.#state, status: this.status() });
  }

  /** The time, for clients in this process, as WELCOME tells it to others. */
  readonly agreedMs = (): number | undefined => this.#organs.clocks.agreedMs();

  /** Where keys live, as this node sees it. */
  get ringView(): RingView {
    return this.#organs.ring;
  }

  /** The owners for which this node keeps a hint on `key`. */
  hintTargetsOf(key: Key): readonly NodeId[] {
    return this.#organs.store.hints.targetsOf(key);
  }

  /** Coordinators alive, for checkers. */
  get coordinators(): number {
    return this.#organs.nursery.alive;
  }

  /** The hints this node keeps, by target. */
  hintGauges(): readonly HintGauge[] {
    const { store, clocks } = this.#organs;
    return store.hints.gauges(clocks.nowMs());
  }

  /** Sends `message` if there is a link to that node. */
  sendTo(to: NodeId, message: PeerMessage): void {
    this.#organs.peers.send(to, message);
  }

  /** What this replica holds of `key`, for checkers and the inspector. */
  recordOf(key: Key): RecordOfKey | undefined {
    return this.#organs.replica.read(key);
  }

  /** Partitions this node owns but is still refilling (C7), for checkers. */
  incomplete(): readonly PartitionId[] {
    return this.#organs.completeness.missing();
  }

  /** Each partition's Merkle root, as stored and as recomputed from its rows, for checkers. */
  merkleRoots(): readonly (ReturnType<RecordStore['rootsOf']> & { readonly owned: boolean })[] {
    return this.#organs.ring.inForce.table.map((owners, partition) => ({
      ...this.#organs.store.rootsOf(partitionId(partition)),
      owned: owners.includes(this.#parts.self),
    }));
  }

  readonly #life: NodePorts = {
    serve: () => {
      if (this.#departure.isSilent) return;
      this.#state = this.#asMember = 'serving';
      this.#parts.trace.log('info', 'node.serving', { cluster: this.#organs.map.cluster });
    },
    drain: () => this.#drain(),
    stopped: () => this.#finish(),
    failed: (actor, error) => this.#fail(`the actor ${actor} crashed too often: ${String(error)}`),
    crashed: (actor, error) =>
      this.#parts.trace.log('error', 'actor.crashed', { actor, error: String(error) }),
  };

  /** The inspector follows messages that belong to a recorded request. */
  #hear(from: NodeId, message: PeerMessage, reply: Reply): void {
    const { watch } = this.#parts;
    if (watch === undefined || !('cause' in message)) handOn(this.#mail, from, message, reply);
    else {
      const followed = (via: Reply) => handOn(this.#mail, from, message, via);
      watch.follow(from, message, reply, followed);
    }
  }

  /** A new ring changes whom this node talks to, what it holds, and whether it may serve. */
  #ringChanged(): void {
    const { self } = this.#parts;
    if (this.#supervisor.getSnapshot().status !== 'active') return;
    const nodes = this.#organs.ring.nodes();
    for (const { node, address } of this.#organs.map.book.announcements) {
      if (node === self) continue;
      if (nodes.includes(node) && !this.#organs.ring.isRemoved(node)) {
        this.#organs.peers.keepConnected(address, node);
      } else if (nodes.length > 0) this.#organs.peers.forget(node);
    }
    if (this.#organs.map.isRetired(self)) return this.#retire('the history');
    const isStopping = this.#state === 'draining' || this.#state === 'stopped';
    if (this.#organs.ring.isRemoved(self)) {
      if (!isStopping) this.#state = this.#organs.ring.hasLeft(self) ? 'left' : 'removed';
    } else {
      // Changes made on both sides of a network cut are merged: an earlier one may undo the removal.
      if (this.#state === 'removed') this.#state = this.#asMember;
      if (nodes.includes(self)) this.#supervisor.send({ type: 'ring.known' });
    }
    this.#organs.completeness.ringChanged();
    this.#announceRing();
    this.#organs.map.dropLeavers((each) => this.#organs.completeness.canSpareLeavers(each));
    this.#tell('transfer', { type: 'transfer.wanted' });
    this.#tell('antiEntropy', { type: 'exchange.wanted' });
    this.#organs.features.update();
  }

  #announceRing(): void {
    const version = ringVersionOf(this.#organs.map);
    if (version > this.#announced) this.clientPort.announceRing(version);
    this.#announced = version;
  }

  #outlived(announcement: Announcement): void {
    const { incarnation, address } = announcement;
    this.#parts.trace.log('warn', 'node.outlived', { incarnation, address });
    this.#identity = { ...this.#identity, incarnation };
    this.#mark('running');
    const heard = { known: knownOf(this.#organs.map.book.history), announcements: [announcement] };
    const message = { type: 'gossip.known', ...heard, answer: false } as const;
    this.#tell('membership', { type: 'gossip.heard', from: this.#parts.self, message });
  }

  #departureOf(): Departure {
    const { self } = this.#parts;
    let before = this.#state;
    return new Departure({
      ...{ self, ...this.#organs },
      fellSilent: () => {
        before = this.#state;
        if (before === 'serving') this.clientPort.announceGoingAway();
        this.#state = 'left';
      },
      spokeAgain: () => {
        if (this.#state === 'left') this.#state = before;
      },
      left: () => this.#bidFarewell({ type: 'left', node: self }),
    });
  }

  /** A round of gossip, with all that a node looks at as often. */
  #gossip(): void {
    const { map, peers, witness, completeness } = this.#organs;
    const [peer, news] = [peers.anyLinked, completeness.news()];
    if (peer !== undefined) peers.send(peer, map.registers.comparison());
    for (const each of peers.linked) {
      for (const word of [...witness.progressFor(each), ...news]) peers.send(each, word);
    }
    map.dropLeavers((each) => completeness.canSpareLeavers(each));
    this.clientPort.checkTimes(this.agreedMs());
    if (this.#state === 'draining' || this.#state === 'stopped') return;
    this.#departure.step();
    this.#organs.features.round();
    for (const node of this.#organs.returnWindows.step()) this.#bidFarewell({ type: 'gone', node });
  }

  #bidFarewell(farewell: Farewell): void {
    const event = this.#organs.map.eventOf(farewell);
    if (typeof event === 'string') return;
    const whose = farewell.type === 'gone' ? { peer: farewell.node } : {};
    this.#parts.trace.log('info', `node.${farewell.type}`, whose);
    this.#issue(event);
  }

  #drain(): void {
    this.#state = 'draining';
    this.clientPort.announceGoingAway();
    const { nursery, store, ring, features } = this.#organs;
    features.close();
    const drained = () =>
      store.whenAllDurable(() => this.#supervisor.send({ type: 'node.drained' }));
    nursery.whenEmpty(() => {
      if (this.#parts.stopping !== 'hand-over') return drained();
      const isAwaited = () => this.#state === 'draining';
      const hurry = () => this.#tell('handoff', { type: 'peer.recovered' });
      handHintsOver({ clock: this.#parts.clock, store, ring, hurry, isAwaited }, drained);
    });
  }

  #finish(): void {
    // After a failed commit nothing more is written: later changes may build on what was lost.
    const hasFailed = this.#state === 'stopped';
    const { clock, links, storage } = this.#parts;
    this.#state = 'stopped';
    this.#organs.nursery.stop();
    this.#organs.admission.close();
    this.#organs.peers.close();
    // The supervisor calls this within its own transition, and cannot be stopped there.
    clock.endOfTurn(() => {
      this.#supervisor.stop();
      // A drain that ran out of time has left acknowledged writes in memory. Even without them the
      // commit stores the time, by which `compact` drops expired values.
      if (!hasFailed) this.#organs.store.commit(() => undefined);
      if (!hasFailed) this.#mark('stopped');
      links.close(() => storage.close(() => this.#onStopped?.()));
    });
  }

  /** Records this life, and how it ended, on disk. A node that cannot do that must not go on. */
  #mark(life: NonNullable<Identity['life']>): void {
    this.#identity = { ...this.#identity, life };
    saveIdentity(this.#parts.storage, this.#identity, (reason) => this.#fail(reason));
  }

  /** The commit that stores an enabling event also raises the data format (RULES B6). */
  #saveBook(book: Book, saved: () => void): void {
    const format = Math.max(this.#identity.format ?? 0, formatFor(book.history));
    this.#identity = { ...this.#identity, format };
    saveBook(this.#parts.storage, book, this.#identity, (result) =>
      result.type === 'failed' ? this.#fail(`commit failed: ${result.reason}`) : saved(),
    );
  }

  /** RULES C8: the others may have deleted and forgotten what this node holds, so nobody takes it. */
  #retire(by: string): void {
    const { self } = this.#parts;
    this.#fail(
      `${by} says that ${self} was removed from the cluster too long ago to come back: nothing it ` +
        `holds is taken any more`,
      'retired',
    );
  }

  #fail(reason: string, end: 'failed' | 'retired' = 'failed'): void {
    if (this.#state === 'stopped') return;
    this.#state = 'stopped';
    this.#parts.trace.log('error', 'node.failed', { reason });
    // No more acks: this node could not keep its word.
    this.#organs.nursery.stop();
    this.#organs.peers.close();
    this.#parts.links.close(() => undefined);
    this.#parts.failed(reason, end);
  }

  readonly #tell: Tell = (actor, event) => {
    const ref = this.#supervisor.system.get(actor) as AnyActorRef | undefined;
    ref?.send(event);
  };
}
