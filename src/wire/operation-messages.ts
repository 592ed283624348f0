/** Operations on typed keys (RULES T1), and the messages that take them to an owner. */
import { isPutId } from '../core/base/ids.ts';
import type { Key, NodeId } from '../core/base/ids.ts';
import type { Command, Operation, Stamped } from '../core/datatypes/operation.ts';
import type { Result } from '../core/datatypes/results.ts';
import type { Stamp } from '../core/datatypes/state.ts';
import {
  bytes,
  finite,
  flag,
  key,
  list,
  node,
  object,
  oneOf,
  optional,
  text,
  textOf,
  uint,
  variants,
} from './binary.ts';
import type { Form, Shape, Shapes } from './binary.ts';
import type { FailedReply, RequestId, Scope } from './peer-messages.ts';
import { results } from './result-forms.ts';

/** Quorums that are absent take the defaults of the key's prefix. */
export type OperationCommand = Operation &
  Stamped & {
    readonly key: Key;
    readonly r?: number | undefined;
    readonly w?: number | undefined;
    readonly dw?: number | undefined;
    readonly scope?: Scope | undefined;
    readonly timeoutMs: number;
  };

export type ForwardedOperation = OperationCommand & {
  /** From a complete owner: its record without the values, or no bytes if it has none. */
  readonly header?: Uint8Array | undefined;
  /** By the receiver's clock (RULES A17). An older node sends none. */
  readonly beginByMs?: number | undefined;
};

export type OperatedReply = {
  readonly type: 'operated';
  /** One for each command that ran. An error among them has changed nothing. */
  readonly results: readonly Result[];
  /** The node that applied the operation. */
  readonly node: NodeId;
  /** Fewer than R owners told what they hold. */
  readonly degraded: boolean;
};

export type OperationReply = OperatedReply | FailedReply;

export type OperationMessage =
  | (ForwardedOperation & {
      readonly type: 'operate';
      readonly request: RequestId;
      /** The recorded request that it belongs to. */
      readonly cause?: string;
    })
  | { readonly type: 'operated'; readonly request: RequestId; readonly reply: OperationReply };

export const commands: Form<readonly Command[]> = list(
  object<Command>({ name: text, args: list(bytes) }),
);

export const operationShapes = (failed: Shape<FailedReply>): Shapes<OperationMessage> => ({
  operate: {
    request: uint,
    key,
    commands,
    stopsAtError: flag,
    timeoutMs: finite,
    r: optional(uint),
    w: optional(uint),
    dw: optional(uint),
    scope: optional(oneOf('site', 'all')),
    cause: optional(text),
    header: optional(bytes),
    beginByMs: optional(finite),
    stamp: optional(object<Stamp>({ time: uint, count: uint, id: textOf('a put id', isPutId) })),
  },
  operated: {
    request: uint,
    reply: variants<OperationReply>({
      operated: { results, node, degraded: flag },
      failed,
    }),
  },
});
