/** Listens to one coordinator, and keeps its story for the requests that want it. */
import type { InspectionEvent } from 'xstate';
import { heldBytesIn } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { liveSiblings } from '../../core/record/record.ts';
import type { RecordOfKey } from '../../core/record/record.ts';
import { payloadBytesOf } from '../../wire/message-records.ts';
import type { RequestId } from '../../wire/peer-messages.ts';
import type { Recorder } from './recorder.ts';
import { withoutValues } from '../data/story.ts';
import type { KeptEvent, Story } from '../data/story.ts';
import { inputFacts, listenedPorts, translator } from './translate.ts';
import type { Happening } from './translate.ts';
import type { Work } from './work.ts';
import type { CoordinatorWatch } from '../../ports/watch.ts';
import type { RowPage } from '../../core/quorum/row-page.ts';

/** Keeps the events of one coordinator, and records them at once if its work is sampled. */
export class Ear implements CoordinatorWatch {
  readonly input: unknown;
  readonly inspect: ((event: InspectionEvent) => void) | undefined;
  readonly #recorder: Recorder;
  readonly #machine: string;
  readonly #request: RequestId;
  readonly #given: object;
  readonly #work: Work;
  /** Monotonic, like all times here. */
  readonly #bornAtMs: number;
  #endedAtMs: number | undefined;
  #heard: Heard | undefined;
  #reply: object | undefined;
  #keepers: Stories[] | undefined;
  #kept: (() => Story | undefined) | undefined;

  constructor(recorder: Recorder, machine: string, request: RequestId, input: object, work: Work) {
    this.#recorder = recorder;
    this.#machine = machine;
    this.#request = request;
    this.#given = input;
    this.#bornAtMs = recorder.monotonicMs();
    this.input = input;
    this.#work = work;
    const { cause } = work;
    if (cause === undefined) return;
    const actor = this.#actor;
    this.#work = { ...work, actor };
    const tell = (happening: Happening): void => recorder.tell(actor, { ...happening, cause });
    // The node records the messages that a call really sends.
    const tellCall = (call: Happening): void => {
      if (call.type !== 'sent') tell(call);
    };
    tell({ type: 'born', what: machine, facts: inputFacts(input).facts });
    const { ports } = input as { readonly ports: object };
    const within = (task: () => void): void => this.within(task);
    const listened = listenedPorts(ports, input, recorder.self, tellCall, within, recorder.guard);
    this.input = { ...input, ports: listened };
    this.inspect = translator(tell);
  }

  get #actor(): string {
    return `${this.#machine} ${this.#request}`;
  }

  within(task: () => void): void {
    this.#recorder.doing(this.#work, task);
  }

  heard(event: Heard['event']): void {
    this.#heard = { event, atMs: this.#recorder.monotonicMs(), before: this.#heard };
  }

  replied(reply: object): void {
    const nowMs = this.#recorder.monotonicMs();
    this.#reply = reply;
    this.#recorder.replied(this.#machine, nowMs - this.#bornAtMs, nowMs);
    const { type, record } = reply as { type?: string; record?: RecordOfKey };
    // Mostly there is one sibling, and no need to see whether it is live.
    const hasSeveral = type === 'value' && record !== undefined && record.siblings.length > 1;
    if (hasSeveral && liveSiblings(record).length > 1) this.#recorder.sawSiblings();
  }

  ended(how: 'done' | 'crashed' | 'stopped'): void {
    const { cause, askers } = this.#work;
    this.#endedAtMs = this.#recorder.monotonicMs();
    if (cause !== undefined) this.#recorder.tell(this.#actor, { type: 'ended', what: how, cause });
    this.#recorder.buried(this.#machine);
    if (this.#keepers !== undefined) for (const stories of this.#keepers) this.keepIn(stories);
    // A request that lacks memory drops its values and waits (RULES A20), so it must not hold them here.
    if (askers.some(({ isWaiting }) => isWaiting) && bytesHeldBy(this.#reply) > HELD_BYTES_MAX) {
      this.#kept ??= constant(this.#story());
      this.#heard = this.#reply = undefined;
    }
  }

  /** Once the coordinator has ended, `stories` hold a copy without values in place of this ear. */
  keepIn(stories: Stories): void {
    if (this.#endedAtMs === undefined) {
      (this.#keepers ??= []).push(stories);
      stories.set(this.#actor, () => this.#story());
    } else stories.set(this.#actor, (this.#kept ??= constant(this.#story())));
  }

  #rowsHeard(): number {
    let rows = 0;
    for (let heard = this.#heard; heard !== undefined; heard = heard.before) {
      rows += (heard.event as { page?: Partial<RowPage> }).page?.rows?.length ?? 0;
    }
    return rows;
  }

  #story(): Story | undefined {
    if (this.#rowsHeard() > ROWS_KEPT_MAX) return undefined;
    const recorder = this.#recorder;
    const events: KeptEvent[] = [];
    for (let heard = this.#heard; heard !== undefined; heard = heard.before) {
      const { event, atMs } = heard;
      events.unshift({ atMs: recorder.wallMs(atMs), event: withoutValues(event) });
    }
    return {
      machine: this.#machine,
      request: this.#request,
      input: withoutValues(this.#given),
      events,
      bornAtMs: recorder.wallMs(this.#bornAtMs),
      endedAtMs: recorder.wallMs(this.#endedAtMs ?? recorder.monotonicMs()),
    };
  }
}

type Stories = Map<string, () => Story | undefined>;

/** A closure of the ear would keep its values alive. */
const constant = (story: Story | undefined) => (): Story | undefined => story;

const bytesHeldBy = (reply: { readonly results?: readonly Result[] } | undefined): number =>
  reply?.results?.reduce<number>((sum, each) => sum + heldBytesIn(each), 0) ??
  payloadBytesOf(reply);

/** Copying a story costs more than holding smaller values. */
const HELD_BYTES_MAX = 4096;

/** The story of a range copies every record that it heard of, so that of a large page is not kept. */
const ROWS_KEPT_MAX = 250;

/** A linked list, newest first: cheap to build, since most are thrown away unread. */
type Heard = {
  readonly event: KeptEvent['event'];
  readonly atMs: number;
  readonly before: Heard | undefined;
};
