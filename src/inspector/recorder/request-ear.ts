/** Listens to one request of a client, and keeps its record if it was worth a look. */
import { showKey } from '../../core/base/ids.ts';
import type { RequestWatch } from '../../ports/watch.ts';
import type { HandledReply } from '../../wire/client-messages.ts';
import type { InspectionRecord, StorySummary } from '../data/records.ts';
import type { Story } from '../data/story.ts';
import { outcomeOf, outcomeOfCommand } from './asked.ts';
import type { Asked, Outcome } from './asked.ts';
import type { Ear } from './ear.ts';
import type { Recorder } from './recorder.ts';
import type { Happening } from './translate.ts';
import type { Work } from './work.ts';

/** It holds no value bytes once its coordinators have ended. */
export type KeptRequest = {
  readonly summary: StorySummary;
  /** Its arrival and its answer. */
  readonly records: readonly InspectionRecord[];
  /** By actor, what returns the story of a coordinator. */
  readonly stories: ReadonlyMap<string, () => Story | undefined>;
};

/** The events of so many coordinators are held until the request is answered. */
const COORDINATORS_MAX = 16;
const ACTOR = 'client';

export class RequestEar implements RequestWatch {
  readonly #recorder: Recorder;
  readonly #work: Work;
  /** Undefined once the request is answered. */
  #asked: Asked | undefined;
  #ears: Ear[] = [];
  readonly #askedAtMs: number;
  #name: string | undefined;
  #isLogged = false;
  /** That of the first part which failed or had siblings. */
  #notable: Outcome | undefined;

  /** With a `cause`, the request is sampled. */
  constructor(recorder: Recorder, asked: Asked, cause: string | undefined, isUnsampled: boolean) {
    this.#recorder = recorder;
    this.#asked = asked;
    this.#askedAtMs = recorder.monotonicMs();
    this.#name = cause;
    this.#work = { askers: [this], cause, actor: 'router', isUnsampled };
    if (cause !== undefined) this.tell(arrivalOf(asked), recorder.wallMs(this.#askedAtMs));
  }

  get isWaiting(): boolean {
    return this.#asked !== undefined;
  }

  within(task: () => void): void {
    this.#recorder.doing(this.#work, task);
  }

  /** Records `happening` if the request is sampled. */
  tell(happening: Happening, atMs?: number): void {
    const { cause } = this.#work;
    if (cause !== undefined) this.#recorder.tell(ACTOR, { ...happening, cause }, atMs);
  }

  adopt(coordinator: Ear): void {
    if (this.#asked !== undefined && this.#ears.length < COORDINATORS_MAX)
      this.#ears.push(coordinator);
  }

  /** Most requests never need a name, so it is made on demand. */
  named(isLogged: boolean): string {
    this.#isLogged ||= isLogged;
    return (this.#name ??= this.#recorder.nextName());
  }

  replied(reply: HandledReply): void {
    if (reply.type !== 'part' && reply.type !== 'parts') {
      const last = outcomeOf(reply);
      return this.#answered(last.why === undefined ? (this.#notable ?? last) : last);
    }
    for (const part of reply.type === 'part' ? [reply.answer] : reply.answers) {
      const { why, ...rest } = outcomeOf(part);
      if (why === undefined || this.#notable?.why === 'failed') continue;
      this.#notable = why === 'failed' ? { ...rest, why } : { outcome: 'done', why };
    }
  }

  resulted(error: string | undefined): void {
    this.#answered(outcomeOfCommand(error));
  }

  #answered({ outcome, message, why: notable }: Outcome): void {
    const [recorder, asked, ears] = [this.#recorder, this.#asked, this.#ears];
    if (asked === undefined) return;
    this.#asked = undefined;
    this.#ears = [];
    const replyMs = recorder.monotonicMs() - this.#askedAtMs;
    const isSampled = this.#work.cause !== undefined;
    const isSlow = this.#isLogged || replyMs > recorder.slowMs;
    const why = notable ?? (isSlow ? 'slow' : isSampled ? 'sampled' : undefined);
    if (why === undefined) return;
    if (!isSampled && !this.#isLogged && !recorder.hasRoom(ears.length > 0)) return;
    const facts = message === undefined ? { outcome } : { outcome, message };
    const answer = { type: 'answered', what: outcome, facts } as const;
    const bornAtMs = recorder.wallMs(this.#askedAtMs);
    this.tell(answer, bornAtMs + replyMs);
    const [cause, node] = [this.named(false), recorder.self];
    const stories = new Map<string, () => Story | undefined>();
    for (const ear of ears) ear.keepIn(stories);
    const arrival = arrivalOf(asked);
    const summary: StorySummary = {
      cause,
      node,
      machine: asked.kind,
      command: arrival.what,
      key: String(arrival.facts?.['key'] ?? ''),
      keys: asked.keys,
      bornAtMs,
      replyMs,
      outcome,
      why,
      coordinators: [...stories.keys()],
    };
    const common = { node, cause, actor: ACTOR, seq: 0 };
    const records = [
      { ...common, ...arrival, atMs: bornAtMs },
      { ...common, ...answer, atMs: bornAtMs + replyMs },
    ];
    recorder.keep({ summary, records, stories });
  }
}

const arrivalOf = ({ title, key, keys }: Asked): Happening => ({
  type: 'asked',
  what: title(),
  facts: { ...(key !== undefined && { key: showKey(key) }), ...(keys > 1 && { keys }) },
});
