/** Listens to one coordinator, and keeps its story if the request was worth a look. */
import type { InspectionEvent } from 'xstate';
import { liveSiblings } from '../../core/record/record.ts';
import type { RecordOfKey } from '../../core/record/record.ts';
import type { RequestId } from '../../wire/peer-messages.ts';
import type { Recorder } from './recorder.ts';
import { commandIn } from '../data/facts.ts';
import type { StorySummary } from '../data/records.ts';
import { withoutValues } from '../data/story.ts';
import type { KeptEvent, Story } from '../data/story.ts';
import { inputFacts, listenedPorts, refusalIn, replyFacts, translator } from './translate.ts';
import type { Happening } from './translate.ts';
import type { CoordinatorWatch } from '../../ports/watch.ts';
import type { RowPage } from '../../core/quorum/row-page.ts';

/** Keeps the events of one coordinator, and records them at once if its request is sampled. */
export class Ear implements CoordinatorWatch {
  readonly input: unknown;
  readonly inspect: ((event: InspectionEvent) => void) | undefined;
  readonly #recorder: Recorder;
  readonly #machine: string;
  readonly #request: RequestId;
  readonly #given: object;
  readonly #cause: string | undefined;
  /** Monotonic, like all times here. */
  readonly #bornAtMs: number;
  #heard: Heard | undefined;
  #replyMs: number | undefined;
  #reply: object | undefined;

  constructor(
    recorder: Recorder,
    machine: string,
    request: RequestId,
    input: object,
    cause: string | undefined,
    sampled: boolean,
  ) {
    this.#recorder = recorder;
    this.#machine = machine;
    this.#request = request;
    this.#given = input;
    this.#bornAtMs = recorder.monotonicMs();
    this.input = input;
    if (!sampled) return;
    this.#cause = cause ?? recorder.causeOf(request);
    const actor = `${machine} ${request}`;
    const tell = (happening: Happening): void =>
      recorder.tell(actor, { ...happening, cause: this.#cause! });
    // The node records the messages that a call really sends.
    const tellCall = (call: Happening): void => {
      if (call.type !== 'sent') tell(call);
    };
    const { facts } = inputFacts(input);
    tell({ type: 'born', what: machine, facts });
    const { ports } = input as { readonly ports: object };
    const within = (task: () => void): void => recorder.within(this.#cause!, task, actor);
    const listened = listenedPorts(ports, input, recorder.self, tellCall, within, recorder.guard);
    this.input = { ...input, ports: listened };
    this.inspect = translator(tell);
  }

  heard(event: Heard['event']): void {
    this.#heard = { event, atMs: this.#recorder.monotonicMs(), before: this.#heard };
  }

  replied(reply: object): void {
    const nowMs = this.#recorder.monotonicMs();
    this.#replyMs = nowMs - this.#bornAtMs;
    this.#reply = reply;
    this.#recorder.replied(this.#machine, this.#replyMs, nowMs);
  }

  ended(how: 'done' | 'crashed' | 'stopped'): void {
    const recorder = this.#recorder;
    if (this.#cause !== undefined) {
      const actor = `${this.#machine} ${this.#request}`;
      recorder.tell(actor, { type: 'ended', what: how, cause: this.#cause });
    }
    const isNamed = recorder.takeNamed(this.#request);
    // The log named it as slow, timed from an earlier moment than here.
    const why = this.#why() ?? (isNamed ? 'slow' : undefined);
    recorder.buried(this.#machine, why);
    if (why === undefined || this.#rowsHeard() > ROWS_KEPT_MAX) return;
    if (recorder.hasRoomFor(isNamed || this.#cause !== undefined)) {
      recorder.keep(this.#story(why, how));
    }
  }

  #rowsHeard(): number {
    let rows = 0;
    for (let heard = this.#heard; heard !== undefined; heard = heard.before) {
      rows += (heard.event as { page?: Partial<RowPage> }).page?.rows?.length ?? 0;
    }
    return rows;
  }

  #story(why: StorySummary['why'], how: string): Story {
    const recorder = this.#recorder;
    const events: KeptEvent[] = [];
    for (let heard = this.#heard; heard !== undefined; heard = heard.before) {
      const { event, atMs } = heard;
      events.unshift({ atMs: recorder.wallMs(atMs), event: withoutValues(event) });
    }
    const input = withoutValues(this.#given);
    const batches = events.flatMap(({ event }) => (event as { story?: string }).story ?? []);
    const summary = { ...this.#summary(why, how), ...(batches.length > 0 && { batches }) };
    return { summary, input, events, endedAtMs: recorder.nowMs() };
  }

  #why(): StorySummary['why'] | undefined {
    const { type, record } = (this.#reply ?? {}) as { type?: string; record?: RecordOfKey };
    if (type === undefined || type === 'failed' || type === 'no majority') return 'failed';
    if (refusalIn(this.#reply) !== undefined) return 'failed';
    // Mostly there is one sibling, and no need to see whether it is live.
    if (type === 'value' && record !== undefined && record.siblings.length > 1) {
      if (liveSiblings(record).length > 1) return 'siblings';
    }
    if (this.#replyMs! > this.#recorder.slowMs) return 'slow';
    return this.#cause === undefined ? undefined : 'sampled';
  }

  #summary(why: StorySummary['why'], how: string): StorySummary {
    const outcome = this.#reply === undefined ? how : String(replyFacts(this.#reply)['outcome']);
    const { key, facts } = inputFacts(this.#given);
    return {
      cause: this.#cause ?? this.#recorder.causeOf(this.#request),
      node: this.#recorder.self,
      machine: this.#machine,
      request: this.#request,
      key,
      ...commandIn(facts),
      bornAtMs: this.#recorder.wallMs(this.#bornAtMs),
      ...(this.#replyMs === undefined ? {} : { replyMs: this.#replyMs }),
      outcome,
      why,
    };
  }
}

/** The story of a range copies every record that it heard of, so that of a large page is not kept. */
const ROWS_KEPT_MAX = 250;

/** A linked list, newest first: cheap to build, since most are thrown away unread. */
type Heard = {
  readonly event: KeptEvent['event'];
  readonly atMs: number;
  readonly before: Heard | undefined;
};
