/**
 * The inspector's desk of one node: it answers questions about this node from pages served here or
 * by other nodes, and sends records to those that renew their lease.
 *
 *   page ⇄ feed of the serving node ⇄ desk there, and by peer links the desks of all other nodes
 *
 * A lease lasts a few seconds and says how many records the viewer can take; further ones are
 * dropped here and counted. Without a lease no actor is observed and no request is sampled.
 */
import { hexOf, keyOfText, nodeId, putId } from '../core/base/ids.ts';
import type { Key, NodeId } from '../core/base/ids.ts';
import { keyOfHex, keyOfTyped } from '../core/base/key-text.ts';
import { isBytes } from '../core/base/realms.ts';
import { ENTRY_STEPS } from '../core/base/slices.ts';
import { DEFAULT_SITE } from '../core/ring/sites.ts';
import type { Node } from '../node/node.ts';
import { TurnQueue } from '../node/runtime/turns/turn-queue.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Random } from '../ports/random.ts';
import type { Faults } from './faults.ts';
import { picturedKey, picturedRing, ringVersionOf } from './data/pictures.ts';
import { PAIRED_NODES_MAX } from './data/records.ts';
import type {
  Ask,
  Fault,
  Gauges,
  InspectionRecord,
  InspectorAddress,
  Operation,
  StorySummary,
  Tell,
  Usage,
} from './data/records.ts';
import { base64Of, bytesOfBase64 } from './data/value-text.ts';
import type { HealthHistory } from './health-history.ts';
import type { Recorder } from './recorder/recorder.ts';
import { summaryOf } from './summaries.ts';

export type DeskParts = {
  readonly self: NodeId;
  readonly node: Node;
  readonly recorder: Recorder;
  readonly clock: Clock;
  readonly random: Random;
  readonly values: 'shown' | 'hidden';
  /** Only where a node may be broken on purpose. */
  readonly faults?: Faults | undefined;
  readonly usage?: () => Usage;
  readonly history?: HealthHistory;
  readonly address?: () => InspectorAddress | undefined;
};

type Viewer = {
  readonly tell: (tell: Tell) => void;
  expiresAtMs: number;
  sampleEvery: number;
  recordsLeft: number;
  records: InspectionRecord[];
  stories: StorySummary[];
  dropped: number;
};

const LEASE_MS = 4000;
const FLUSH_MS = 100;
const GAUGES_MS = 500;
/** In a large cluster only every third report is sent, since all pass through one node. */
const LARGE_GAUGES_EVERY = 3;
const LATENCY_TURN_MS = 5000;
const LOOP_PROBE_MS = 20;
const LOOP_PROBES = 64;
const VIEWERS_MAX = 32;
const BACKLOG_MAX = 1000;
/** Records of one flush. The first also holds the backlog. */
const BATCH_MAX = 2 * BACKLOG_MAX;
const STORIES_MAX = 256;
const OPERATION_TIMEOUT_MS = 5000;
/** Questions that wait for a turn (RULES A19). */
const QUESTIONS_MAX = 256;
/** What an answer costs, such as a story or the picture of a key. The ring costs more. */
const ANSWER_STEPS = 500 * ENTRY_STEPS;

export class Desk {
  readonly #parts: DeskParts;
  readonly #viewers = new Map<string, Viewer>();
  readonly #timers = new Set<Timer>();
  readonly #questions: TurnQueue;
  #unsubscribe: (() => void) | undefined;
  #loopDelays: number[] = [];

  constructor(parts: DeskParts) {
    this.#parts = parts;
    this.#questions = new TurnQueue(parts.node.turns);
  }

  /** Answers `ask` through `hear`, now or later. Never throws, whatever `ask` is. */
  ask(viewer: string, ask: Ask, hear: (tell: Tell) => void): void {
    const { guard } = this.#parts.recorder;
    const tell = (told: Tell): void => guard(() => hear(told));
    if (ask.type === 'lease') return guard(() => this.#renew(viewer, ask, tell));
    if (ask.type === 'leave') return this.#leave(viewer);
    const { id } = ask;
    const answer = (found: unknown): void => {
      if (found === undefined) tell({ type: 'refused', id, reason: 'not found on this node' });
      else tell({ type: 'answer', id, answer: found });
    };
    const refuse = (reason: string): void => tell({ type: 'refused', id, reason });
    if (this.#questions.size >= QUESTIONS_MAX)
      return refuse('too many inspector requests are queued on this node. Try again later.');
    const { turns, ringView } = this.#parts.node;
    const look = (): void => {
      turns.spend(
        ANSWER_STEPS + (ask.type === 'ring' ? ringView.inForce.partitions * ENTRY_STEPS : 0),
      );
      this.#answer(ask, answer, refuse);
    };
    this.#questions.add(look, (error) => refuse((error as Error).message));
  }

  close(): void {
    this.#viewers.clear();
    this.#rest();
  }

  #answer(
    ask: Exclude<Ask, { type: 'lease' | 'leave' }>,
    answer: (found: unknown) => void,
    refuse: (reason: string) => void,
  ): void {
    const { node, recorder, values, faults } = this.#parts;
    switch (ask.type) {
      case 'ring':
        return answer(picturedRing(node));
      case 'history':
        return answer(this.#parts.history?.read());
      case 'key':
        return answer(picturedKey(node, keyAsked(ask), values));
      case 'story':
        return answer(recorder.replay(ask.cause));
      case 'context':
        return answer(recorder.contextOf(ask.actor));
      case 'summary': {
        const contextOf = (actor: string): object | undefined => recorder.liveContextOf(actor);
        return answer(summaryOf(ask.actor, { node, contextOf, nowMs: recorder.monotonicMs() }));
      }
      case 'operate':
        if (faults === undefined) return refuse('writing from the page needs --allow-faults');
        return this.#operate(ask.operation, answer);
      case 'fault': {
        if (faults === undefined) return refuse('faults need --allow-faults');
        const done = (refusal?: string): void =>
          refusal === undefined ? answer('done') : refuse(refusal);
        return this.#apply(faults, ask.fault, done);
      }
      default:
        return refuse('unknown question');
    }
  }

  /** An added node is started and joins this node's site; a leaving one hands over first and stops by itself. */
  #apply(faults: Faults, fault: Fault, done: (refusal?: string) => void): void {
    const { node } = this.#parts;
    if (fault.type === 'leave') {
      return done(node.changeMembership({ type: 'leave', node: nodeId(fault.node) }));
    }
    const added = fault.type === 'add' ? nodeId(fault.node) : undefined;
    const refusal = faults.apply(fault, (refused) => {
      if (refused !== undefined || added === undefined) return done(refused);
      const { name: site } = node.ringView.inForce.site;
      const place = { zone: 'default', weight: 1, ...(site !== DEFAULT_SITE && { site }) };
      done(node.changeMembership({ type: 'join', node: added, ...place }));
    });
    if (refusal !== undefined) done(refusal);
  }

  /** Makes one client request, which is always recorded. */
  #operate(operation: Operation, answer: (found: unknown) => void): void {
    const { node, recorder, clock, random, self, values } = this.#parts;
    const cause = `${self}.page${recorder.nextNumber()}`;
    const key = keyOfText(operation.key);
    const scope = operation.scope === 'all' && ({ scope: 'all' } as const);
    const request = { key, strict: false, timeoutMs: OPERATION_TIMEOUT_MS, ...scope } as const;
    recorder.sampling(cause, () => {
      const { handle } = node.handler;
      if (operation.type === 'get') {
        handle({ type: 'get', ...request }, (reply) => answer(shownReply(reply, cause, values)));
        return;
      }
      const { value, context } = operation;
      const writtenAt = clock.wallMs();
      handle(
        {
          type: 'put',
          ...request,
          value: new TextEncoder().encode(value),
          contexts: context === undefined ? [] : [bytesOfBase64(context)],
          putId: putId(hexOf(random.bytes(8))),
          writtenAt,
          attempt: 1,
          mode: 'causal',
        },
        (reply) => answer(shownReply(reply, cause, values)),
      );
    });
  }

  #renew(name: string, ask: Extract<Ask, { type: 'lease' }>, tell: (tell: Tell) => void): void {
    const { clock, recorder } = this.#parts;
    const expiresAtMs = clock.monotonicMs() + LEASE_MS;
    const sampleEvery = Math.max(0, Math.floor(Number(ask.sampleEvery) || 0));
    const recordsLeft = Math.max(0, Math.floor(Number(ask.recordsMax) || 0));
    const known = this.#viewers.get(name);
    if (known !== undefined) Object.assign(known, { expiresAtMs, sampleEvery, recordsLeft });
    else {
      if (this.#viewers.size >= VIEWERS_MAX) return;
      // Half of the credit is left for new records, which would otherwise be dropped.
      const records = [...recorder.backlog(Math.min(BACKLOG_MAX, recordsLeft >> 1))];
      this.#viewers.set(name, {
        tell,
        expiresAtMs,
        sampleEvery,
        recordsLeft: recordsLeft - records.length,
        records,
        stories: recorder.stories().slice(-STORIES_MAX),
        dropped: 0,
      });
      tell({ type: 'gauges', gauges: this.#shownTo(name, this.#gauges()) });
    }
    this.#sample();
    if (this.#unsubscribe === undefined) this.#wake();
  }

  #leave(name: string): void {
    if (!this.#viewers.delete(name)) return;
    this.#sample();
    if (this.#viewers.size === 0) this.#rest();
  }

  /** Samples as often as the most curious viewer wants; 0 is no wish. */
  #sample(): void {
    const wishes = [...this.#viewers.values()].map(({ sampleEvery }) => sampleEvery);
    const wanted = wishes.filter((every) => every > 0);
    this.#parts.recorder.sample(wanted.length === 0 ? 0 : Math.min(...wanted));
  }

  #wake(): void {
    const { recorder } = this.#parts;
    this.#unsubscribe = recorder.subscribe({
      record: (record) => {
        for (const viewer of this.#viewers.values()) {
          if (viewer.recordsLeft <= 0 || viewer.records.length >= BATCH_MAX) viewer.dropped += 1;
          else {
            viewer.recordsLeft -= 1;
            viewer.records.push(record);
          }
        }
      },
      story: (story) => {
        for (const { stories } of this.#viewers.values()) {
          if (stories.length < STORIES_MAX) stories.push(story);
        }
      },
    });
    this.#every(FLUSH_MS, () => this.#flush());
    let reports = 0;
    this.#every(GAUGES_MS, () => {
      if (this.#isLarge() && ++reports % LARGE_GAUGES_EVERY !== 0) return;
      const gauges = this.#gauges();
      for (const [name, { tell }] of this.#viewers) {
        tell({ type: 'gauges', gauges: this.#shownTo(name, gauges) });
      }
    });
    this.#every(LATENCY_TURN_MS, () => recorder.turn());
    this.#probeLoop();
  }

  #rest(): void {
    const { clock, recorder } = this.#parts;
    for (const timer of this.#timers) clock.clearTimeout(timer);
    this.#timers.clear();
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
    recorder.sample(0);
  }

  #flush(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    for (const [name, viewer] of this.#viewers) {
      if (viewer.expiresAtMs < nowMs) this.#viewers.delete(name);
      const { records, stories, dropped, tell } = viewer;
      if (records.length + stories.length + dropped === 0) continue;
      tell({ type: 'records', records, stories, dropped });
      viewer.records = [];
      viewer.stories = [];
      viewer.dropped = 0;
    }
    this.#sample();
    if (this.#viewers.size === 0) this.#rest();
  }

  #isLarge(): boolean {
    return this.#parts.node.ringView.nodes().length > PAIRED_NODES_MAX;
  }

  /** A viewer's name begins with the node that serves it. */
  #shownTo(viewer: string, gauges: Gauges): Gauges {
    const { self } = this.#parts;
    if (!this.#isLarge() || viewer.startsWith(`${self} `)) return gauges;
    const nodes = gauges.status.nodes.filter(
      ({ id, health }) => id === self || health !== 'healthy',
    );
    return { ...gauges, status: { ...gauges.status, nodes } };
  }

  #gauges(): Gauges {
    const { node, recorder, faults, usage, address } = this.#parts;
    const inspector = address?.();
    const status = node.status();
    const delays = [...this.#loopDelays].sort((a, b) => a - b);
    return {
      atMs: recorder.nowMs(),
      status,
      ringVersion: ringVersionOf(node.ringView.inForce),
      loopDelay: { p50: delays[delays.length >> 1] ?? 0, max: delays.at(-1) ?? 0 },
      hintsByTarget: node.hintGauges(),
      ...recorder.gauges(),
      ...(faults === undefined ? {} : { faults: faults.view() }),
      ...(usage === undefined ? {} : { usage: usage() }),
      ...(inspector === undefined ? {} : { inspector }),
    };
  }

  /** Measures how late timers fire: every request waits as long besides its own work. */
  #probeLoop(): void {
    const { clock } = this.#parts;
    let dueMs = clock.monotonicMs() + LOOP_PROBE_MS;
    this.#every(LOOP_PROBE_MS, () => {
      const nowMs = clock.monotonicMs();
      this.#loopDelays.push(Math.max(0, nowMs - dueMs));
      if (this.#loopDelays.length > LOOP_PROBES) this.#loopDelays.shift();
      dueMs = nowMs + LOOP_PROBE_MS;
    });
  }

  #every(ms: number, task: () => void): void {
    const { clock } = this.#parts;
    const again = (): void => {
      const timer = clock.setTimeout(() => {
        this.#timers.delete(timer);
        if (this.#unsubscribe === undefined) return;
        again();
        task();
      }, ms);
      this.#timers.add(timer);
    };
    again();
  }
}

const keyAsked = ({ key, hex }: Extract<Ask, { type: 'key' }>): Key =>
  hex === undefined ? keyOfTyped(key) : keyOfHex(hex);

const shownReply = (reply: object, cause: string, values: 'shown' | 'hidden'): object => {
  const { type, code, message, context, acks, durable, state } = reply as Record<string, unknown>;
  const bytes = (reply as { readonly values?: readonly Uint8Array[] }).values;
  return {
    cause,
    type,
    ...(code === undefined ? {} : { code, message }),
    ...(isBytes(context) ? { context: base64Of(context) } : {}),
    ...(acks === undefined ? {} : { acks, durable }),
    ...(state === undefined ? {} : { state, siblings: bytes?.length }),
    ...(bytes === undefined || values === 'hidden'
      ? {}
      : { values: bytes.map((value) => new TextDecoder().decode(value)) }),
  };
};
