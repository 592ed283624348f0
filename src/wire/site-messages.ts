/** The messages between sites (RULES E), with their binary forms. They need the cluster feature. */
import type { Key, NodeId, PutId } from '../core/base/ids.ts';
import { isPutId } from '../core/base/ids.ts';
import {
  bytes,
  finite,
  flag,
  key,
  list,
  node,
  object,
  optional,
  text,
  textOf,
  uint,
  uint64,
} from './binary.ts';
import type { Shapes } from './binary.ts';

/** A write for one holder in another site, which passes it on. The fields are those of `write`. */
export type Relay = {
  readonly type: 'relay';
  readonly key: Key;
  readonly record: Uint8Array;
  readonly round: number;
  readonly over?: bigint | undefined;
  readonly hash?: bigint | undefined;
  /** The recorded request that it belongs to. */
  readonly cause?: string;
};

/** Asks an owner for the quorum of its site. A quorum that is absent is the default there. */
export type SiteQuestion = {
  readonly request: number;
  readonly key: Key;
  readonly strict: boolean;
  readonly timeoutMs: number;
  readonly cause?: string;
} & (
  | { readonly type: 'site.read'; readonly r?: number | undefined }
  | {
      readonly type: 'site.write';
      readonly putId: PutId;
      readonly record: Uint8Array;
      readonly round: number;
      readonly w?: number | undefined;
      readonly dw?: number | undefined;
    }
);

/** Who has acknowledged a write, or the record that a read has merged. */
export type SiteQuorum = {
  readonly acks: readonly NodeId[];
  readonly durable: readonly NodeId[];
  readonly record?: Uint8Array | undefined;
};

export type SiteAnswer = {
  readonly type: 'site.answer';
  readonly request: number;
  readonly round: number;
  /** Absent if it was not reached. */
  readonly quorum?: SiteQuorum | undefined;
};

/** Tells an owner in the sender's site to take a stream of this partition from the sender. */
export type Pulled = { readonly type: 'pulled'; readonly partition: number };

export type SiteMessage = Relay | SiteQuestion | SiteAnswer | Pulled;

const cause = optional(text);
const question = { request: uint, key, strict: flag, timeoutMs: finite };
const quorum = object<SiteQuorum>({
  acks: list(node),
  durable: list(node),
  record: optional(bytes),
});

export const SITE_SHAPES: Shapes<SiteMessage> = {
  relay: { key, record: bytes, round: uint, over: optional(uint64), hash: optional(uint64), cause },
  'site.read': { ...question, r: optional(uint), cause },
  'site.write': {
    ...question,
    putId: textOf('a put id', isPutId),
    record: bytes,
    round: uint,
    w: optional(uint),
    dw: optional(uint),
    cause,
  },
  'site.answer': { request: uint, round: uint, quorum: optional(quorum) },
  pulled: { partition: uint },
};
