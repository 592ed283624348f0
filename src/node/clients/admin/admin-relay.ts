/**
 * Runs an operator's command on another node, over the link between the two (protocol.md, `relay`).
 * An operator who reaches one node only, through a forwarded port, can thus ask them all.
 *
 *   operator ── relay {node: n2, command} ──▶ n1 ── admin.ask ──▶ n2
 *            ◀── {result} or {failed} ──────────── admin.answered ──
 *
 * The first node checks the operator's token.
 */
import type { ErrorCode } from '../../../core/base/errors.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import type { Clock, Timer } from '../../../ports/clock.ts';
import { decodeCbor, encodeCbor } from '../../../wire/cbor.ts';
import type { AdminReply, AdminRequest, HandledReply } from '../../../wire/client-messages.ts';
import { badArgument } from '../../../wire/fields.ts';
import type { AdminRelaying, FailedReply } from '../../../wire/peer-messages.ts';
import type { Config } from '../../runtime/config/config.ts';
import { failed } from '../../requests/coordinator/refusals.ts';
import type { AdminArguments, AdminCommand } from '../../runtime/capability/admin-commands.ts';

export type AdminRelayParts = {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly config: Config;
  readonly isInReach: (node: NodeId) => boolean;
  readonly nextNumber: () => number;
  readonly send: (to: NodeId, message: AdminRelaying) => void;
};

/**
 * The answer to `relay`. A failure of the target node is wrapped in a successful answer, since the
 * client would otherwise blame the node that it is connected to.
 */
export type Relayed = { readonly result: AdminReply['result'] } | { readonly failed: FailedReply };

/** How this node answers an operator. */
export type LocalAnswers = {
  readonly admin: (request: AdminRequest, reply: (reply: HandledReply) => void) => void;
  readonly status: () => AdminReply['result'];
};

type Ask = Extract<AdminRelaying, { type: 'admin.ask' }>;
type Answer = Extract<AdminRelaying, { type: 'admin.answered' }>['answer'];
type Pending = {
  readonly node: NodeId;
  readonly timer: Timer;
  readonly done: (relayed: Relayed) => void;
};

/** The bytes reserved for the envelope of an answer in a frame between nodes. */
const FRAME_SLACK_BYTES = 1024;

export class AdminRelay {
  readonly #parts: AdminRelayParts;
  readonly #pending = new Map<number, Pending>();
  #local: LocalAnswers | undefined;

  constructor(parts: AdminRelayParts) {
    this.#parts = parts;
  }

  /** Sets the handlers that answer on this node. Call it once, before the node starts. */
  serve(local: LocalAnswers): void {
    this.#local = local;
  }

  receive(from: NodeId, message: AdminRelaying, reply: (message: AdminRelaying) => void): void {
    const { request } = message;
    if (message.type === 'admin.ask') {
      this.#run(message, (answer) => reply({ type: 'admin.answered', request, answer }));
    } else if (this.#pending.get(request)?.node === from) this.#end(request, message.answer);
  }

  /** Fails the pending requests to `node`, whose link has closed. */
  lost(node: NodeId): void {
    for (const [request, pending] of this.#pending) {
      if (pending.node !== node) continue;
      this.#end(request, this.#failure('CONNECTION_LOST', `lost its link to ${node}`));
    }
  }

  /** The command `relay`. */
  readonly command: AdminCommand = (args, done, timeoutMs) => {
    const { self, clock, isInReach, nextNumber, send } = this.#parts;
    const node = textArgument(args, 'node') as NodeId;
    const command = textArgument(args, 'command');
    if (command === 'relay') throw badArgument('the argument command', 'another command', command);
    const inner = args['args'] ?? {};
    if (!isMap(inner)) throw badArgument('the argument args', 'a map', inner);
    const request = nextNumber();
    const ask: Ask = { type: 'admin.ask', request, command, args: inner, timeoutMs };
    if (node === self) return this.#run(ask, (answer) => done(relayedOf(answer)));
    if (!isInReach(node)) {
      return done({ failed: this.#failure('UNREACHABLE', `cannot reach ${node}`) });
    }
    const late = this.#failure('TIMEOUT', `got no answer from ${node}`);
    const timer = clock.setTimeout(() => this.#end(request, late), timeoutMs);
    this.#pending.set(request, { node, timer, done });
    send(node, ask);
  };

  #run({ command, args, timeoutMs }: Ask, done: (answer: Answer) => void): void {
    const request = { type: 'admin', command, args: isMap(args) ? args : {}, timeoutMs } as const;
    const { admin, status } = this.#local!;
    if (command === 'status') return done({ type: 'result', result: encodeCbor(status()) });
    admin(request, (reply) => {
      if (reply.type === 'failed') return done(reply);
      const result = encodeCbor((reply as AdminReply).result);
      // The other node would close the link on a larger frame.
      const bytesMax = this.#parts.config.links.peerFrameBytesMax - FRAME_SLACK_BYTES;
      if (result.length <= bytesMax) return done({ type: 'result', result });
      done(
        this.#failure(
          'VALUE_TOO_LARGE',
          `cannot relay an answer of ${result.length} bytes (links.peerFrameBytesMax). Connect to that node directly`,
        ),
      );
    });
  }

  #end(request: number, answer: Answer): void {
    const { timer, done } = this.#pending.get(request)!;
    this.#pending.delete(request);
    this.#parts.clock.clearTimeout(timer);
    done(relayedOf(answer));
  }

  #failure(code: ErrorCode, what: string): FailedReply {
    return failed(code, `${this.#parts.self} ${what}`);
  }
}

const relayedOf = (answer: Answer): Relayed => {
  if (answer.type === 'failed') return { failed: answer };
  try {
    return { result: decodeCbor(answer.result) as AdminReply['result'] };
  } catch (error) {
    return { failed: failed('INTERNAL', `a relayed answer is not CBOR: ${String(error)}`) };
  }
};

const isMap = (item: unknown): item is AdminArguments =>
  typeof item === 'object' && item !== null && Object.getPrototypeOf(item) === Object.prototype;

const textArgument = (args: AdminArguments, name: string): string => {
  const item = args[name];
  if (typeof item === 'string') return item;
  throw badArgument(`the argument ${name}`, 'text', item);
};
