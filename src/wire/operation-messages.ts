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
  uint64,
  variants,
} from './binary.ts';
import type { Form, Shape, Shapes } from './binary.ts';
import type { FailedReply, RequestId, Scope } from './peer-messages.ts';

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

/** The deepest nesting of lists in a result. */
export const RESULT_DEPTH_MAX = 64;

const KINDS = ['nothing', 'integer', 'bytes', 'status', 'error', 'array', 'set', 'map'] as const;
const kind = oneOf(...KINDS);

const resultAt = (depth: number): Form<Result> => {
  const items = depth < RESULT_DEPTH_MAX ? list(resultAt(depth + 1)) : undefined;
  const lists = (): Form<readonly Result[]> => {
    if (items === undefined) throw new RangeError('a result is nested too deeply');
    return items;
  };
  return {
    write: (writer, result) => {
      if (result === null) return kind.write(writer, 'nothing');
      if (typeof result === 'bigint') {
        kind.write(writer, 'integer');
        return uint64.write(writer, BigInt.asUintN(64, result));
      }
      if (result instanceof Uint8Array) {
        kind.write(writer, 'bytes');
        return bytes.write(writer, result);
      }
      kind.write(writer, result.type);
      if ('text' in result) text.write(writer, result.text);
      else lists().write(writer, result.items);
    },
    read: (reader) => {
      const type = kind.read(reader);
      if (type === 'nothing') return null;
      if (type === 'integer') return BigInt.asIntN(64, uint64.read(reader));
      if (type === 'bytes') return bytes.read(reader);
      if (type === 'status' || type === 'error') return { type, text: text.read(reader) };
      return { type, items: lists().read(reader) };
    },
  };
};

export const results: Form<readonly Result[]> = list(resultAt(0));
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
