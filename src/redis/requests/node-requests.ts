/**
 * Passes the requests of all Redis connections to the node. A Redis client expects a busy server to
 * be slow, and does not ask again by itself. So a request that is refused because the node is
 * overloaded or not ready waits here and is sent again, until its deadline.
 */
import { Deadline } from '../../core/base/deadline.ts';
import type { Arrival, DeadlineClock } from '../../core/base/deadline.ts';
import { CoterieError, marksOf } from '../../core/base/errors.ts';
import { Line } from '../../core/collections/line.ts';
import { deadlineRefusal } from '../../node/requests/coordinator/refusals.ts';
import type { Stages } from '../../node/runtime/turns/stages.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Trace } from '../../ports/trace.ts';
import type {
  ClientHandler,
  HandledReply,
  KeysReply,
  OperateRequest,
  ScanRequest,
} from '../../wire/client-messages.ts';
import type { OperationReply } from '../../wire/operation-messages.ts';
import type { FailedReply } from '../../wire/peer-messages.ts';
import type { PublishRequest, SubscribeRequest } from '../../wire/pubsub-messages.ts';
import { failedReply } from '../../wire/reply-codec.ts';
import { RequestWindow } from './request-window.ts';
import type { WindowConfig } from './request-window.ts';

export type NodeRequestsParts = {
  readonly handler: ClientHandler;
  readonly clock: Clock;
  readonly stalls: DeadlineClock;
  readonly stages: Stages;
  readonly trace: Trace;
  readonly config: WindowConfig;
};

/** A `single` request is all that its client waits for. */
export type RequestKind = 'single' | 'pipelined';

type Pending = {
  readonly request: OperateRequest | ScanRequest | PublishRequest | SubscribeRequest;
  readonly done: (reply: HandledReply) => void;
  readonly deadline: Deadline;
  /** The node's last refusal, which says more than a timeout would. */
  refusal: FailedReply | undefined;
  before: Pending | undefined;
  after: Pending | undefined;
};

/** How soon a full node is asked again if no reply tells that it has room. */
const ROOM_CHECK_MS = 20;
const RETRY_AFTER_MS = 100;

export class NodeRequests {
  readonly window: RequestWindow;
  readonly #parts: NodeRequestsParts;
  /** Requests that wait for room at this node, in order. The two kinds take turns. */
  readonly #waiting = { single: new Line<Pending>(), pipelined: new Line<Pending>() };
  #lastResumed: Line<Pending> | undefined;
  #isRoomCheckDue = false;
  #isResuming = false;

  constructor(parts: NodeRequestsParts) {
    this.#parts = parts;
    this.window = new RequestWindow(parts.clock, parts.config);
  }

  /** The operation's time starts now, and its stalls at `arrival`. `done` may be called within this call. */
  operate(
    { key, commands, abortsAtLimit }: Pick<OperateRequest, 'key' | 'commands' | 'abortsAtLimit'>,
    arrival: Arrival,
    kind: RequestKind,
    done: (reply: OperationReply) => void,
  ): void {
    const timeoutMs = this.#parts.config.requestTimeoutMs;
    const request = {
      type: 'operate',
      key,
      commands,
      stopsAtError: false,
      abortsAtLimit,
      timeoutMs,
    } as const;
    this.#send(request, done as Pending['done'], arrival.deadline(timeoutMs, 'now'), kind);
  }

  scan(page: Omit<ScanRequest, 'type' | 'timeoutMs'>): Promise<KeysReply | FailedReply> {
    const timeoutMs = this.#parts.config.requestTimeoutMs;
    return new Promise((resolve) =>
      this.#send({ type: 'scan', ...page, timeoutMs }, resolve as Pending['done']),
    );
  }

  /** `done` may be called within this call. A message that has waited through a stall is sent late. */
  publish(
    message: Omit<PublishRequest, 'type' | 'timeoutMs'>,
    done: (reply: OperationReply) => void,
  ): void {
    const timeoutMs = this.#parts.config.requestTimeoutMs;
    this.#send({ type: 'publish', timeoutMs, ...message }, done as Pending['done']);
  }

  subscribe(topics: Omit<SubscribeRequest, 'type' | 'timeoutMs'>): Promise<HandledReply> {
    const timeoutMs = this.#parts.config.requestTimeoutMs;
    return new Promise((resolve) =>
      this.#send({ type: 'subscribe', ...topics, timeoutMs }, resolve),
    );
  }

  #send(
    request: Pending['request'],
    done: Pending['done'],
    deadline = new Deadline(this.#parts.stalls, request.timeoutMs),
    kind: RequestKind = 'single',
  ): void {
    const pending = {
      request,
      done,
      deadline,
      refusal: undefined,
      before: undefined,
      after: undefined,
    };
    if (this.#nextLine === undefined && this.#attempt(pending)) return;
    this.#waiting[kind].add(pending);
    this.#checkRoomLater();
  }

  /** Returns false if this node has no room for it now. */
  #attempt(pending: Pending): boolean {
    const { handler, clock, trace } = this.#parts;
    const { request, deadline, done } = pending;
    const late = deadlineRefusal(request, deadline);
    if (late !== undefined) {
      done(pending.refusal ?? late);
      return true;
    }
    let isWithinCall = true;
    let hasRoom = true;
    const hear = (reply: HandledReply): void => {
      if (!isWithinCall && this.#nextLine !== undefined) this.#resumeSoon();
      if (reply.type !== 'failed' || !isPassing(reply)) return done(reply);
      pending.refusal = reply;
      const { feature, retryAfterMs = RETRY_AFTER_MS } = reply.details;
      // Nobody can have subscribed before the feature, so a message need not wait for it.
      if (request.type === 'publish' && feature !== undefined) done(reply);
      else if (isWithinCall && concernsAll(request, reply)) hasRoom = false;
      else
        clock.setTimeout(
          () => this.#retry(pending),
          Math.min(deadline.leftMs, Number(retryAfterMs)),
        );
    };
    try {
      handler.handle(request, hear, deadline);
    } catch (error) {
      trace.log('error', 'client-request.crashed', { error: String(error) });
      hear(failedReply(new CoterieError('INTERNAL', `the ${request.type} crashed`)));
    }
    isWithinCall = false;
    return hasRoom;
  }

  /** The line whose turn it is, unless no request waits. */
  get #nextLine(): Line<Pending> | undefined {
    const { single, pipelined } = this.#waiting;
    if (pipelined.size === 0) return single.size === 0 ? undefined : single;
    return single.size === 0 || this.#lastResumed === single ? pipelined : single;
  }

  /** The request has already waited behind the pipelines once. */
  #retry(pending: Pending): void {
    this.#waiting.single.add(pending);
    this.#resumeSoon();
  }

  #resumeSoon(): void {
    if (this.#isResuming) return;
    this.#isResuming = true;
    this.#parts.stages.add('route', () => {
      this.#isResuming = false;
      for (let line = this.#nextLine; line !== undefined; line = this.#nextLine) {
        const first = line.first!;
        if (!this.#attempt(first)) return this.#checkRoomLater();
        line.delete(first);
        this.#lastResumed = line;
      }
    });
  }

  #checkRoomLater(): void {
    if (this.#isRoomCheckDue) return;
    this.#isRoomCheckDue = true;
    this.#parts.clock.setTimeout(() => {
      this.#isRoomCheckDue = false;
      this.#resumeSoon();
    }, ROOM_CHECK_MS);
  }
}

/**
 * Whether other requests would be refused too, and should wait behind this one. A node may be not
 * ready for one key alone, such as a key that is becoming strong.
 */
const concernsAll = ({ type }: Pending['request'], { code, details }: FailedReply): boolean =>
  code === 'OVERLOADED'
    ? details['sameKey'] === undefined
    : details['feature'] === undefined && type !== 'operate';

/** Whether nothing was written, for a reason that should be gone soon. */
const isPassing = ({ code, details }: FailedReply): boolean =>
  (code === 'OVERLOADED' || code === 'NOT_READY') && marksOf(code, details).outcome === 'refused';
