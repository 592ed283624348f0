/** What the client library offers, wherever it runs. */
export { CoterieError } from '../core/base/errors.ts';
export type { ErrorCode, ErrorDetails } from '../core/base/errors.ts';
export type {
  Applied,
  CachedReadOptions,
  Change,
  Client,
  ClientOptions,
  ContextInput,
  DeleteRangeOptions,
  ExpireOptions,
  GetOptions,
  HandleOptions,
  KeyInput,
  KeyPart,
  LeaseOptions,
  Merge,
  Modification,
  NearCacheOptions,
  OperateOptions,
  OperationOptions,
  PublishOptions,
  PutOptions,
  RangeBounds,
  RangeOptions,
  ScanOptions,
  SetOptions,
  SiteReadOptions,
  SubscribeOptions,
  UpdateOptions,
  ValueInput,
  WatchGroupOptions,
  WriteOptions,
} from './api/client.ts';
export { bytes, cbor, json, text } from './datatypes/codecs.ts';
export type { Codec } from './datatypes/codecs.ts';
export { addWinsMap, counter, observedRemoveSet } from './datatypes/causal-types.ts';
export type { CounterFace, MapFace, MapState, SetFace } from './datatypes/causal-types.ts';
export type { StandardSchema } from './datatypes/schema.ts';
export type { CallEvent } from './transport/tracing.ts';
export type { ClientEvent } from './transport/events.ts';
export type { CounterHandle, MapHandle, SetHandle } from './handles/handles.ts';
export type {
  ListHandle,
  ListOptions,
  Scored,
  SortedSetHandle,
} from './handles/ordered-handles.ts';
export type { CommandInput, Operated, Result } from './calls/commands.ts';
export type { Lease } from './api/lease.ts';
export type { GotOne, PutOne } from './api/many.ts';
export { lastWriteWins, maximum, minimum, unionOfSets } from './datatypes/mergeable.ts';
export type { Edit, Mergeable, Stamp, Stamped } from './datatypes/mergeable.ts';
export type { NearCache } from './api/near-cache.ts';
export type { NearCacheStats } from './api/cache-reader.ts';
export type { Message } from './api/pubsub.ts';
export type { Range, Row } from './api/ranges.ts';
export type { PutManyError, PutManyResults } from './api/put-many.ts';
export type { Entries, SetManyError } from './api/set-many.ts';
export { sortKey, sortKeyParts } from './datatypes/sort-keys.ts';
export type { SortKeyPart } from './datatypes/sort-keys.ts';
export type { Ttl } from './datatypes/temporal.ts';
export type { TypedClient, TypedRow, TypedValues } from './api/typed.ts';
export type { Values } from './calls/values.ts';
export type { GroupChange, WatchedValues } from './api/watches.ts';
export type { ConnectOptions } from './calls/options.ts';
export type { KeyState } from '../core/record/record.ts';
export type { NodeStatus, Status } from '../wire/status.ts';
export type { RingReply, TypedContent } from '../wire/client-messages.ts';
