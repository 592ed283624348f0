/**
 * Routes the operations on typed keys (RULES T1).
 *
 *   reads only ─▶ quorum get, here ─▶ applied to the merged record
 *   otherwise ──▶ operation machine ─▶ first owner in reach ─▶ queue of the key (`key-rounds.ts`)
 */
import { operationMachine } from '../../../actors/operation.ts';
import type { OperationInput, OperationPorts } from '../../../actors/operation.ts';
import type { Key, NodeId } from '../../core/base/ids.ts';
import { applyOperations, isReadOnly } from '../../core/datatypes/operation.ts';
import { stateOf } from '../../core/datatypes/record-state.ts';
import type {
  ForwardedOperation,
  OperationCommand,
  OperationMessage,
  OperationReply,
} from '../../wire/operation-messages.ts';
import type { Late, RequestId } from '../../wire/peer-messages.ts';
import type { AdmissionDesk } from '../background/admission-desk.ts';
import type { ForwardedRequests } from '../coordinator/forwarded-requests.ts';
import { TOO_LATE, siteRefusal, sizeRefusal, stateRefusal } from '../coordinator/refusals.ts';
import { Replies } from '../coordinator/replies.ts';
import type { PeerClocks } from '../peers/peer-clocks.ts';
import type { NodeState } from '../telemetry/status.ts';
import { KeyRounds } from './key-rounds.ts';
import type { KeyRoundsDependencies, RoundCounts } from './key-rounds.ts';
import { limitsOf } from '../config/datatype-limits.ts';
import { quorumsOf, writeRefusal } from './operation-terms.ts';
import { isQuorumWith, ownHeaderOf } from './sender-copy.ts';
import type { SenderCopyDependencies } from './sender-copy.ts';

export type OperationsDependencies = KeyRoundsDependencies &
  SenderCopyDependencies & {
    readonly clocks: Pick<PeerClocks, 'nowMs'>;
    readonly admission: Pick<AdmissionDesk, 'timed'>;
    readonly forwarded: ForwardedRequests;
    readonly state: () => NodeState;
    readonly send: (to: NodeId, message: OperationMessage) => void;
  };

type Hear = (reply: OperationReply) => void;

/** The last operation of a key that went to another node, which may begin it until `untilMs`. */
type Sent = {
  readonly operation: OperationCommand;
  readonly node: NodeId;
  readonly untilMs: number;
};

export class Operations {
  readonly #dependencies: OperationsDependencies;
  readonly #replies: Replies<OperationReply>;
  readonly #rounds: KeyRounds;
  readonly #unanswered = new Map<Key, Sent>();

  constructor(dependencies: OperationsDependencies) {
    this.#dependencies = dependencies;
    this.#replies = new Replies(dependencies.nursery);
    this.#rounds = new KeyRounds(dependencies, (request) => this.#replies.isExpected(request));
  }

  get counts(): RoundCounts {
    return this.#rounds.counts;
  }

  /** An operation of a client of this node. */
  operate(operation: OperationCommand, hear: Hear): void {
    const tooLarge = sizeRefusal(operation, this.#dependencies.config);
    if (tooLarge !== undefined) return hear(tooLarge);
    if (this.isReadHere(operation)) this.#read(operation, hear);
    else this.#start(operation, this.#appliersOf(operation.key), this.#ports, hear);
  }

  /** An operation that another node wants applied here. */
  forwarded(
    from: NodeId,
    operation: ForwardedOperation & { readonly request: RequestId },
    send: (message: OperationMessage | Late) => void,
  ): void {
    const { request, beginByMs } = operation;
    const hear: Hear = (reply) => {
      const isLate = reply === TOO_LATE && beginByMs !== undefined;
      send(
        isLate
          ? this.#dependencies.forwarded.giveBack(from, operation)
          : { type: 'operated', request, reply },
      );
    };
    const refusal =
      stateRefusal(this.#dependencies.state()) ?? siteRefusal(this.#dependencies.ring);
    if (refusal !== undefined) return hear(refusal);
    // One that may be held needs a read of its own afterwards.
    const ports =
      !this.#unanswered.has(operation.key) && isQuorumWith(from, operation, this.#dependencies)
        ? this.#portsWithoutRead
        : this.#ports;
    this.#start(operation, [this.#dependencies.self], ports, hear);
  }

  answered(node: NodeId, request: RequestId, reply: OperationReply): void {
    this.#dependencies.nursery.deliver(request, { type: 'operation.answered', node, reply });
  }

  /** Unless the quorums overlap, only the node that applies the writes is sure to know them. */
  isReadHere(operation: OperationCommand): boolean {
    if (!isReadOnly(operation)) return false;
    const { r, w, n } = quorumsOf(operation, this.#dependencies);
    return operation.r !== undefined || r + w > n;
  }

  #read(operation: OperationCommand, hear: Hear): void {
    const { self, clocks, config, router } = this.#dependencies;
    const { key, r, scope, timeoutMs } = operation;
    router.get({ key, r, strict: false, degraded: 'one-owner', scope, timeoutMs }, (reply) => {
      if (reply.type === 'failed') return hear(reply);
      const nowMs = clocks.nowMs();
      const write = { nowMs, id: '', writer: '', mark: '', limits: limitsOf(config) };
      const state = stateOf(reply.record, nowMs);
      const results = applyOperations(state, [operation], write, { key }).results[0]!;
      hear({ type: 'operated', results, node: self, degraded: reply.degraded === true });
    });
  }

  /** Owners by rank, slow ones too, so that all nodes choose the same. Then the fallbacks. */
  #appliersOf(key: Key): readonly NodeId[] {
    const { ring } = this.#dependencies;
    const { partition } = ring.placeOf(key);
    const owners = ring.ownersIn(partition);
    const inReach = ring.readersIn(partition, 'anyone');
    return [
      ...owners.filter((node) => inReach.includes(node)),
      ...inReach.filter((node) => !owners.includes(node)),
    ];
  }

  #start(
    operation: ForwardedOperation,
    nodes: readonly NodeId[],
    ports: OperationPorts,
    hear: Hear,
  ): void {
    const { admission, clock, deadlines, nursery, router } = this.#dependencies;
    const { key } = operation;
    const refusal = router.overload(key) ?? writeRefusal(operation, this.#dependencies);
    if (refusal !== undefined) {
      nursery.refused('put', key, refusal);
      return hear(refusal);
    }
    const nowMs = clock.monotonicMs();
    const dueMs = nowMs + operation.timeoutMs;
    const beginByMs = operation.beginByMs ?? deadlines.nowMs() + operation.timeoutMs;
    const sent = this.#unanswered.get(key);
    const isPassedOver =
      sent !== undefined && this.#dependencies.ring.healthOf(sent.node) === 'down';
    const holdMs = isPassedOver ? Math.ceil(sent.untilMs - nowMs) : 0;
    this.#replies.start({
      logic: operationMachine,
      inputOf: (request): OperationInput => ({
        request,
        key,
        operation,
        nodes,
        dueMs,
        beginByMs,
        holdMs,
        ports,
      }),
      hear: admission.timed('write', (reply) => {
        if (this.#unanswered.get(key)?.operation === operation) this.#unanswered.delete(key);
        hear(reply);
      }),
      outcome: 'unknown',
    });
  }

  readonly #ports: OperationPorts = {
    submit: (input, to, windowMs) => {
      const { self, clock, deadlines, send } = this.#dependencies;
      if (to === self) return this.#rounds.add(input);
      const { request, operation } = input;
      // Clocks differ, so the other node is told how much of the client's time is left.
      const timeoutMs = Math.ceil(input.beginByMs - deadlines.nowMs());
      if (timeoutMs <= 0) return;
      const withinMs = Math.min(windowMs, timeoutMs);
      const beginByMs = deadlines.onClockOf(to, withinMs);
      this.#unanswered.set(input.key, {
        operation,
        node: to,
        untilMs: clock.monotonicMs() + withinMs,
      });
      const { key, commands, stopsAtError, r, w, dw, scope } = operation;
      const type = 'operate';
      const header = ownHeaderOf(key, this.#dependencies);
      send(to, {
        type,
        request,
        key,
        commands,
        stopsAtError,
        timeoutMs,
        r,
        w,
        dw,
        scope,
        header,
        beginByMs,
      });
    },
    reply: (request, reply) => this.#replies.answer(request, reply),
  };

  readonly #portsWithoutRead: OperationPorts = {
    submit: (input) => this.#rounds.addWithoutRead(input),
    reply: this.#ports.reply,
  };
}
