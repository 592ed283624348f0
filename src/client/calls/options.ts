/** The options of operations, and the result of a write. */
import type { FetchToken } from '../transport/tokens.ts';
import type { ContextInput, KeyPart, ValueInput } from './inputs.ts';
import type { Ttl } from '../datatypes/temporal.ts';

export type OperationOptions = {
  /** Deadline of the whole operation, retries included, 1–600,000 ms. */
  readonly timeoutMs?: number | undefined;
  /** Count only the key's owners, and no fallbacks. With R + W > N, you then read your own writes. */
  readonly strict?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
  /** W3C Trace Context of the parent span; the inspector's spans become part of its trace. */
  readonly traceparent?: string | undefined;
};
export type PublishOptions = Pick<OperationOptions, 'timeoutMs' | 'signal' | 'traceparent'>;
export type SubscribeOptions = PublishOptions & {
  /** The names are patterns, with `*`, `?` and `[a-z]` as in Redis. */
  readonly pattern?: boolean | undefined;
};
export type ScopeOptions = {
  /**
   * `all`: the quorum is needed in every site, so the call waits for the farthest and fails while
   * one is cut off. Default: the client's, or else `site`, the site that the client talks to.
   */
  readonly scope?: 'site' | 'all' | undefined;
};
export type GetOptions = SiteReadOptions &
  ScopeOptions & {
    /** Return a collection in `content`, rather than fail with WRONG_TYPE. */
    readonly typed?: boolean | undefined;
  };
/** Of reads that stay in the client's site: ranges and watches. */
export type SiteReadOptions = OperationOptions & {
  /** Return only the newest sibling by the writers' clocks; default: as the key's prefix says. */
  readonly lastWriteWins?: boolean | undefined;
  /** Replicas that must answer; default: the cluster's R. */
  readonly r?: number | undefined;
  /** `false`: fail rather than answer from fewer than R replicas while owners are down. */
  readonly degraded?: boolean | undefined;
};
export type PutOptions = OperationOptions &
  ScopeOptions & {
    /** Replicas that must have it; default: the cluster's W. */
    readonly w?: number | undefined;
    /** How many of them must have it on disk; 0 waits for none. */
    readonly dw?: number | undefined;
    /** Replace all that is older by the writers' clocks, seen or not, instead of keeping siblings. */
    readonly lastWriteWins?: boolean | undefined;
    /**
     * Time of the write, ms since 1970, rounded down. It matters where the newest wins or a prefix
     * gives a TTL. Default: when it is sent, by this machine's clock, or the nodes' if that
     * is far off. At most an hour ahead; a put dated back by more than 10 minutes cannot be retried.
     */
    readonly writtenAtMs?: number | undefined;
    /** The value's TTL, in ms or as a `Duration`. `Infinity` overrides the default of its prefix. */
    readonly ttlMs?: Ttl | undefined;
    /**
     * Fail with CONDITION_NOT_MET if the key has a value. In a healthy site a condition has one
     * winner. In a fault or between sites two may succeed, unless the key is strong.
     */
    readonly ifAbsent?: boolean | undefined;
    /**
     * Fail with CONDITION_NOT_MET if the key has a write that `context` has not seen, with the same
     * guarantee as `ifAbsent`. An expiry does not count as a write, unless the key is strong.
     */
    readonly ifContext?: boolean | undefined;
  };
export type WriteOptions = PutOptions & {
  /** What earlier gets or puts of this key returned. Without it a put overwrites nothing. */
  readonly context?: ContextInput | readonly ContextInput[] | undefined;
};
export type ScanOptions = OperationOptions & {
  /** Only keys that begin with it. Owners still pass over all others. */
  readonly prefix?: KeyPart | undefined;
  /** List the groups that have a row, instead of the keys. */
  readonly groups?: boolean | undefined;
  /** List the names in this database, 0–15. Default: 0. */
  readonly database?: number | undefined;
  /** Only this partition. */
  readonly partition?: number | undefined;
  /** Keys looked at per page, 1–1,000. */
  readonly pageSize?: number | undefined;
};
/** Which rows of a group, by the bytes of their sort keys. Without any, all of them. */
export type RangeBounds = {
  /** The lowest sort key; it is included. */
  readonly from?: KeyPart | undefined;
  /** Rows end before this sort key. */
  readonly to?: KeyPart | undefined;
  /** Only sort keys that begin with it. */
  readonly prefix?: KeyPart | undefined;
};
export type RangeOptions = SiteReadOptions &
  RangeBounds & {
    /** From the highest sort key to the lowest. The bounds mean the same. */
    readonly reverse?: boolean | undefined;
    /** The most rows in all; default: no limit. */
    readonly limit?: number | undefined;
    /** Go on where an earlier range of this group and direction stopped: its `cursor`. */
    readonly cursor?: string | undefined;
    /** Rows asked for at a time, 1–1,000. Each page has the whole `timeoutMs`. */
    readonly pageSize?: number | undefined;
  };
export type WatchGroupOptions = SiteReadOptions & RangeBounds;
export type DeleteRangeOptions = RangeOptions & Pick<PutOptions, 'w' | 'dw'>;
export type UpdateOptions = PutOptions &
  SiteReadOptions & {
    /**
     * Write the expiry that was read, or none if the value had none. `ttlMs` then applies only to a
     * key without a value. By default an update replaces the expiry, as a put does.
     */
    readonly keepTtl?: boolean | undefined;
  };
export type OperateOptions = Pick<
  PutOptions,
  'timeoutMs' | 'signal' | 'traceparent' | 'scope' | 'w' | 'dw'
> & {
  /** Replicas that must answer first. If it is given, the operation never degrades. */
  readonly r?: number | undefined;
  /** `false`: the commands after one that failed run all the same. */
  readonly stopsAtError?: boolean | undefined;
};
export type SetOptions = Omit<OperateOptions, 'stopsAtError'> & Pick<PutOptions, 'ttlMs'>;
export type ExpireOptions = Omit<OperateOptions, 'stopsAtError'>;
/** Of each operation on a counter or a collection. */
export type HandleOptions = Omit<OperateOptions, 'stopsAtError'> & {
  /**
   * A change gives the key this TTL, in ms or as a `Duration`, unless it has one. With `Infinity`, a
   * change removes the TTL, whatever the default of the key's prefix.
   */
  readonly ttlMs?: Ttl | undefined;
  /** Each change starts `ttlMs` anew. */
  readonly renew?: boolean | undefined;
};
export type LeaseOptions = Pick<OperationOptions, 'traceparent'> & {
  /** How long the lock outlasts a holder that has stopped renewing it, 100 ms to a day. */
  readonly ttlMs: Ttl;
  /** How long to wait for another holder or for the nodes, ms; 0 tries once. Default: for ever. */
  readonly timeoutMs?: number | undefined;
  /** Ends the wait. It has no effect on a lease that is held. */
  readonly signal?: AbortSignal | undefined;
};
export type CachedReadOptions = Pick<OperationOptions, 'timeoutMs' | 'signal'>;
export type NearCacheOptions = {
  /** The most entries, each of which holds a watch. Default: 1,000, or 50 in a browser. */
  readonly keysMax?: number | undefined;
  /** The most bytes of keys, values and contexts. Default: 16 MiB. */
  readonly bytesMax?: number | undefined;
};
/** Merges two or more siblings, in no particular order, into one value. */
export type Merge = (siblings: readonly Uint8Array[]) => ValueInput;
/** Makes the next value. */
export type Change<Seen> = (seen: Seen) => ValueInput | Promise<ValueInput>;
/**
 * Gets `undefined` if there is no key, and returns `undefined` to write nothing. If it edits its
 * argument, it must return that.
 */
export type Modification<Old, New = Old> = (
  old: Old | undefined,
) => New | undefined | PromiseLike<New | undefined>;

export type Applied = {
  readonly outcome: 'applied';
  /** Nodes that hold the write. */
  readonly acks: readonly string[];
  /** Those of them that had it on disk when they answered. */
  readonly durable: readonly string[];
  /** What the writer has now seen of the key: the context for its next put. */
  readonly context: Uint8Array;
  /** The same as text, for a form or a URL. */
  readonly contextText: string;
  /** Present if an `update` read from fewer than R owners: it removed only what it could see. */
  readonly degraded?: true;
  /** Only of a strong key: its version with this write. */
  readonly version?: number;
};

export type ClientOptions = {
  /** Default `scope` of gets and writes. Ranges, scans and watches always stay in their site. */
  readonly scope?: ScopeOptions['scope'];
  /** Default deadline of an operation, ms. */
  readonly timeoutMs?: number | undefined;
  /**
   * How often to retry, within the deadline, after a node answered with a failure; 0: never,
   * default: 10. A node that says when to come back (OVERLOADED) is asked until the deadline,
   * however often.
   */
  readonly retriesMax?: number | undefined;
  /**
   * The same for a quorum refused because too few nodes can be reached; default `retriesMax`. Use 0
   * or 1 where a person waits for the answer. Without either, a strong key gets 4.
   */
  readonly quorumRetriesMax?: number | undefined;
  /**
   * Reads never go back behind what this client has read or written (monotonic reads,
   * read-your-writes). An answer that knows less is asked for again, until STALE_READ when time
   * runs out. The client remembers 10,000 keys for 5 minutes.
   */
  readonly session?: boolean | undefined;
  /** How long `close` waits for operations under way, ms. */
  readonly drainMs?: number | undefined;
};

/** The options of `connect` that apply to `node.client()`. */
export type LocalClientOptions = ClientOptions & Pick<ConnectOptions, 'name' | 'strong'>;

export type ConnectOptions = ClientOptions & {
  /** This program's name in the nodes' logs. */
  readonly name?: string | undefined;
  /**
   * A token, if the nodes require one; or a function that fetches a signed token, and is called again
   * before that expires. If it fails, the old token stays. If it gives none, requests are refused.
   */
  readonly token?: string | FetchToken | undefined;
  /**
   * Prefixes that the program needs to be strong. No call goes to a node on which one is not, and
   * calls fail with BAD_ARGUMENT once every node has been tried.
   */
  readonly strong?: readonly KeyPart[] | undefined;
  /** How many requests may wait for a node, or for room on the connection. */
  readonly queueMax?: number | undefined;
  /**
   * Who coordinates gets and puts of one key: `owner`, a node that has a copy of it, which saves a
   * hop (default, except in browsers and with `addresses: 'given'`); `server`, one node for all
   * keys; or `client`, this library, which reads from the replicas itself and hands puts to an
   * owner. `owner` and `client` connect to every node if that saves hops; where they cannot, one
   * node coordinates. Everything else goes through one node.
   */
  readonly coordination?: 'server' | 'owner' | 'client' | undefined;
  /**
   * Whether a slow get, or a slow save of the session store or Keyv, is also sent to another owner,
   * over a spare connection if necessary. Default: true.
   */
  readonly hedging?: boolean | undefined;
  /** `given`: uses only the addresses given, to ask one particular node. */
  readonly addresses?: 'learnt' | 'given' | undefined;
  /**
   * The id of the cluster, as `coterie status` shows it. Nodes of other clusters are never asked.
   * Default: the cluster of the first node that answers.
   */
  readonly cluster?: string | undefined;
  /** With `addresses: 'given'`: the id of the node that must answer there. */
  readonly node?: string | undefined;
};
