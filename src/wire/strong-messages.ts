/** The messages between nodes for strong keys (RULES S). */
import type { Key, NodeId } from '../core/base/ids.ts';
import type { Floor, Objection, Row } from '../core/strong/acceptor.ts';
import type { Ballot, Stamp } from '../core/strong/ballots.ts';
import type { Outcome, Seen, StrongCommand } from '../core/strong/commands.ts';
import type { ShardId } from '../core/strong/epochs.ts';
import type { Try } from '../core/strong/recent.ts';
import type { StrongState } from '../core/strong/register.ts';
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
  uint,
  variants,
} from './binary.ts';
import type { Form, Shape, Shapes } from './binary.ts';
import { siteId } from './event-form.ts';
import { operation } from './operation-messages.ts';
import type { FailedReply, RequestId, Round } from './peer-messages.ts';
import * as forms from './strong-forms.ts';
import type { FirstEpochs, ShardEpoch } from './strong-forms.ts';

/** The register of a shard in which its acceptors agree on the next epoch (S6). No client has this key. */
export const SUCCESSOR = '' as Key;

export type InShard = { readonly shard: ShardId; readonly key: Key };

export type StrongRequest = InShard &
  Try & {
    readonly command: StrongCommand;
    /** Only for a proposal of a successor: the epoch that it is to follow. */
    readonly epoch?: number | undefined;
  };

/** `acks`: the acceptors whose answers decided it. */
export type Decided = {
  readonly type: 'decided';
  readonly outcome: Outcome;
  readonly acks: readonly NodeId[];
};

/** The node cannot propose now. `isLost`: it never will in this epoch. */
export type Declined = {
  readonly type: 'declined';
  readonly wasProposed: boolean;
  readonly isLost: boolean;
};

export type StrongReply = Decided | Declined | FailedReply;

type Asking = InShard & {
  readonly request: RequestId;
  readonly epoch: number;
  /** The recorded request that it belongs to. */
  readonly cause?: string;
};

export type AcceptorQuestion =
  | (Asking & { readonly type: 'strong.read'; readonly wantsState: boolean })
  | (Asking & { readonly type: 'strong.prepare'; readonly ballot: Ballot })
  | (Asking & {
      readonly type: 'strong.accept';
      readonly stamp: Stamp;
      readonly value: Uint8Array;
    });

export type Seeing = { readonly stamp: Stamp; readonly state?: StrongState | undefined };
export type Promised = { readonly stamp: Stamp; readonly value: Uint8Array; readonly floor: Floor };

export type AcceptorAnswer = { readonly request: RequestId } & (
  | (Seeing & { readonly type: 'strong.seen' })
  | (Promised & { readonly type: 'strong.promised' })
  | { readonly type: 'strong.accepted' }
  /** `promised`: the number of its promise. */
  | {
      readonly type: 'strong.objected';
      readonly shard: ShardId;
      readonly objection: Objection;
      readonly promised: number;
    }
);

export type KeyedRow = { readonly key: Key; readonly row: Row };

/** An acceptor has found too few sources. `silent`: those that may yet answer. */
export type StalledCopy = { readonly shard: ShardId; readonly silent: readonly NodeId[] };

/** The questions of the rarer procedures. Each may be asked again. */
export type Call =
  /** For a node's disk, and for what it knows of the membership. `digest`: of the asker's epochs. */
  | { readonly type: 'survey'; readonly digest?: number | undefined }
  | { readonly type: 'first.prepare'; readonly home: string; readonly ballot: Ballot }
  | { readonly type: 'first.accept'; readonly home: string; readonly proposal: FirstEpochs }
  /** How far the search for values under a proposed prefix has come. */
  | { readonly type: 'search'; readonly proposal: string }
  /** For the stamps of these keys' rows, which may be reaped. */
  | {
      readonly type: 'stamps';
      readonly shard: ShardId;
      readonly epoch: number;
      readonly keys: readonly Key[];
    }
  | (ShardEpoch & { readonly type: 'page'; readonly after?: Uint8Array | undefined });

export type CallAnswer =
  | {
      readonly type: 'survey';
      readonly disk: string;
      readonly history: Uint8Array;
      readonly stalled: readonly StalledCopy[];
      /** The shards in which its vote on the next epoch is damaged. */
      readonly doubtful: readonly ShardId[];
      /** All that it knows, if the question has a digest that differs from its own. */
      readonly epochs: readonly ShardEpoch[];
    }
  | {
      readonly type: 'first';
      readonly promised: Ballot;
      readonly accepted?: FirstEpochs | undefined;
    }
  | { readonly type: 'search'; readonly progress: number; readonly hasFound: boolean }
  /** `epoch`: the one that the rows were copied for, 0 if there are none. */
  | {
      readonly type: 'page';
      readonly disk: string;
      readonly epoch: number;
      /** The last epoch in which this disk has voted, even if it has deleted the rows since. */
      readonly lastVoted: number;
      readonly floor: Floor;
      readonly rows: readonly KeyedRow[];
      readonly next?: Uint8Array | undefined;
    }
  | { readonly type: 'stamps'; readonly stamps: readonly Stamp[] }
  | { readonly type: 'not now' };

export type StrongMessage =
  | AcceptorQuestion
  | AcceptorAnswer
  /** The proposal `stamp` is agreed. `round`: the reap round in which it was made (A9). */
  | (InShard & { readonly type: 'strong.learn'; readonly stamp: Stamp; readonly round: Round })
  /** All acceptors hold the delete `stamp`. */
  | (InShard & { readonly type: 'strong.reap'; readonly stamp: Stamp })
  | (StrongRequest & {
      readonly type: 'strong.request';
      readonly request: RequestId;
      /** Tells apart the times that one request is sent. */
      readonly submission: number;
      /** Acceptors that have declined it or kept silent. */
      readonly passed: readonly NodeId[];
      /** It must not be passed on again. */
      readonly isRelayed: boolean;
      readonly timeoutMs: number;
      /** Of a write, by the receiver's clock (RULES A17). */
      readonly beginByMs?: number | undefined;
      /** The recorded request that it belongs to. */
      readonly cause?: string;
    })
  | {
      readonly type: 'strong.reply';
      readonly request: RequestId;
      readonly submission: number;
      readonly reply: StrongReply;
    }
  | { readonly type: 'strong.digest'; readonly digest: number }
  | {
      readonly type: 'strong.epochs';
      readonly epochs: readonly ShardEpoch[];
      readonly wantsAll: boolean;
    }
  /** The sender has taken a new disk name. */
  | { readonly type: 'strong.renamed' }
  | { readonly type: 'strong.call'; readonly request: RequestId; readonly call: Call }
  | { readonly type: 'strong.called'; readonly request: RequestId; readonly answer: CallAnswer };

/** Any key, or SUCCESSOR. */
export const shardKey: Form<Key> = {
  write: (writer, value) => {
    flag.write(writer, value !== SUCCESSOR);
    if (value !== SUCCESSOR) key.write(writer, value);
  },
  read: (reader) => (flag.read(reader) ? key.read(reader) : SUCCESSOR),
};

const { shard, stamp, ballot, floor } = forms;
const inShard = { shard, key: shardKey };
const asking = { request: uint, ...inShard, epoch: uint, cause: optional(text) };

const command = variants<StrongCommand>({
  get: {},
  'write-back': {},
  put: {
    value: optional(forms.strongValue),
    seen: optional(object<Seen>({ version: uint, hasValue: flag })),
  },
  operate: { form: operation },
});

const outcome = variants<Outcome>({ ...forms.EFFECT_SHAPES, state: { state: forms.strongState } });

const call = variants<Call>({
  survey: { digest: optional(uint) },
  'first.prepare': { home: siteId, ballot },
  'first.accept': { home: siteId, proposal: forms.firstEpochs },
  search: { proposal: text },
  stamps: { shard, epoch: uint, keys: list(key) },
  page: { shard, epoch: forms.epoch, after: optional(bytes) },
});

const answer = variants<CallAnswer>({
  survey: {
    disk: text,
    history: bytes,
    stalled: list(object<StalledCopy>({ shard, silent: list(node) })),
    doubtful: list(shard),
    epochs: forms.shardEpochs,
  },
  first: { promised: ballot, accepted: optional(forms.firstEpochs) },
  search: { progress: finite, hasFound: flag },
  page: {
    disk: text,
    epoch: uint,
    lastVoted: uint,
    floor,
    rows: list(object<KeyedRow>({ key: shardKey, row: forms.row })),
    next: optional(bytes),
  },
  stamps: { stamps: list(stamp) },
  'not now': {},
});

const objection = oneOf<Objection>(
  'sealed',
  'behind',
  'other-disk',
  'copying',
  'preempted',
  'doubtful',
  'full',
);

export const strongShapes = (failed: Shape<FailedReply>): Shapes<StrongMessage> => ({
  'strong.read': { ...asking, wantsState: flag },
  'strong.prepare': { ...asking, ballot },
  'strong.accept': { ...asking, stamp, value: bytes },
  'strong.seen': { request: uint, stamp, state: optional(forms.strongState) },
  'strong.promised': { request: uint, stamp, value: bytes, floor },
  'strong.accepted': { request: uint },
  'strong.objected': { request: uint, shard, objection, promised: uint },
  'strong.learn': { ...inShard, stamp, round: uint },
  'strong.reap': { ...inShard, stamp },
  'strong.request': {
    request: uint,
    submission: uint,
    ...inShard,
    id: forms.writeId,
    issuedAt: uint,
    isRetry: flag,
    command,
    epoch: optional(uint),
    passed: list(node),
    isRelayed: flag,
    timeoutMs: finite,
    cause: optional(text),
    beginByMs: optional(finite),
  },
  'strong.reply': {
    request: uint,
    submission: uint,
    reply: variants<StrongReply>({
      decided: { outcome, acks: list(node) },
      declined: { wasProposed: flag, isLost: flag },
      failed,
    }),
  },
  'strong.digest': { digest: uint },
  'strong.epochs': { epochs: forms.shardEpochs, wantsAll: flag },
  'strong.renamed': {},
  'strong.call': { request: uint, call },
  'strong.called': { request: uint, answer },
});
