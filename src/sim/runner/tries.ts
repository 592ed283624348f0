/**
 * How a simulated client asks: one node after another until one gives a final answer. Sometimes it
 * asks two at once, or repeats a put that was applied, or does not hear the answer.
 */
import { CoterieError } from '../../core/base/errors.ts';
import type { Key } from '../../core/base/ids.ts';
import type { Random } from '../../ports/random.ts';
import { partsIn } from '../../wire/client-messages.ts';
import type { GetRequest, HandledReply, HandledRequest } from '../../wire/client-messages.ts';
import { TRIES_MAX } from '../world/scenario.ts';
import type { OperationPlan } from '../world/scenario.ts';
import type { Host, World } from '../world/world.ts';

/** The timeout of the requests for which a seed draws none, ms. */
export const TRY_TIMEOUT_MS = 1500;
/** A client waits so much longer for an answer than the timeout that it sent. */
export const SILENCE_MS = 200;

export type Request = {
  readonly plan: Pick<OperationPlan, 'via' | 'deaf' | 'twice'>;
  /** The first of the plan's fractions that this request uses. */
  readonly from: number;
  readonly build: (attempt: number) => HandledRequest;
  /** The request is a get, and travels in a read of these keys, which include its own. */
  readonly among?: readonly Key[] | undefined;
  /** Called before each node is asked. */
  readonly asked?: () => void;
  /** Called within the node's own call, before the answer travels. */
  readonly answered?: (host: Host, reply: HandledReply) => void;
  /** `mayBeWritten`: some try was not refused for certain. */
  readonly done: (reply: HandledReply | undefined, host: Host, mayBeWritten: boolean) => void;
};

type Hear = (reply: HandledReply) => void;

export type TriesParts = {
  readonly world: World;
  readonly random: Random;
  readonly count: (name: string) => void;
  readonly timeoutMs?: number;
};

export class Tries {
  readonly #parts: TriesParts;

  constructor(parts: TriesParts) {
    this.#parts = parts;
  }

  /** Sends a put again, through another node, once it was applied: that must change nothing. */
  repeated(request: Request): Request {
    return {
      ...request,
      done: (reply, host, mayBeWritten) => {
        if (reply?.type !== 'applied') return request.done(reply, host, mayBeWritten);
        this.#parts.count('put again');
        this.#send(request, TRIES_MAX + 2, () => request.done(reply, host, mayBeWritten));
      },
    };
  }

  /** Tries one node after another until one gives a final answer. */
  begin(request: Request, attempt = 1, maybeBefore = false): void {
    this.#send(request, attempt, (reply, host, mayBeWritten) => {
      const maybe = maybeBefore || mayBeWritten;
      const ends =
        attempt >= TRIES_MAX ||
        (reply !== undefined && (reply.type !== 'failed' || !errorOf(reply).retryable));
      if (ends) return request.done(reply, host, maybe);
      this.#parts.count('retried');
      const pauseMs = this.#parts.random.fraction() * 100;
      this.#parts.world.clock.schedule(() => this.begin(request, attempt + 1, maybe), pauseMs);
    });
  }

  /** One try, at one node or at two at once; the first answer that is no failure counts. */
  #send(request: Request, attempt: number, ended: Request['done']): void {
    const { plan, from, build, answered } = request;
    const { world, timeoutMs = TRY_TIMEOUT_MS } = this.#parts;
    const hosts = world.clientTargets;
    const nth = (attempt - 1) % TRIES_MAX;
    const first = Math.floor(plan.via[from + nth]! * hosts.length);
    const targets = [hosts[first]!];
    if (plan.twice === 'hedged' && attempt === 1) {
      this.#parts.count('hedged');
      targets.push(hosts[(first + 1) % hosts.length]!);
    }
    let awaited = targets.length;
    let mayBeWritten = false;
    let isOver = false;
    const finish = (reply: HandledReply | undefined, host: Host): void => {
      if (isOver) return;
      isOver = true;
      silence.cancel();
      ended(reply, host, mayBeWritten || awaited > 0);
    };
    const silence = world.clock.schedule(
      () => finish(undefined, targets[0]!),
      timeoutMs + SILENCE_MS,
    );
    targets.forEach((host, i) => {
      request.asked?.();
      this.#ask(
        host,
        build(attempt + i),
        request.among,
        (reply) => {
          // A lost answer makes the client retry what may already be done.
          if (plan.deaf[from + nth] === true || isOver) return;
          awaited -= 1;
          if (reply.type !== 'failed') return finish(reply, host);
          mayBeWritten ||= errorOf(reply).outcome === 'unknown' && !reply.details['unwritten'];
          if (awaited === 0) finish(reply, host);
        },
        (reply) => answered?.(host, reply),
      );
    });
  }

  #ask(
    host: Host,
    asked: HandledRequest,
    among: Request['among'],
    reply: Hear,
    answered: Hear,
  ): void {
    const { world, count } = this.#parts;
    if (among === undefined) return world.ask(host, asked, reply, answered);
    count('read among many');
    const get = asked as GetRequest;
    const own = among.indexOf(get.key);
    const ownPartTo =
      (hear: Hear): Hear =>
      (whole) => {
        if (whole.type === 'failed') return hear(whole);
        for (const part of whole.type === 'parts' ? partsIn(whole) : [whole])
          if (part.type === 'part' && part.index === own) hear(part.answer);
      };
    const requests = among.map((key) => ({ ...get, key }));
    const many = { type: 'get-many', wants: 'parts', requests } as const;
    world.ask(host, many, ownPartTo(reply), ownPartTo(answered));
  }
}

const errorOf = ({ code, message, details }: Extract<HandledReply, { type: 'failed' }>) =>
  new CoterieError(code, message, details);
