/** The binary forms of what subscribers and owners say in a session (watch-messages.ts). */
import {
  bytes,
  finite,
  flag,
  key,
  list,
  object,
  optional,
  sortKey,
  uint,
  uint64,
  variants,
} from './binary.ts';
import type { Form, Shape } from './binary.ts';
import type { FailedReply, KeyedRecord } from './peer-messages.ts';
import type {
  Notification,
  WatchAnswer,
  WatchAsk,
  WatchRead,
  WatchTell,
} from './watch-messages.ts';

const terms = { r: optional(uint), strict: flag, degraded: flag, timeoutMs: finite };

const read = variants<WatchRead>({
  held: { keys: list(key) },
  get: { key, ...terms },
  page: { group: key, from: sortKey, to: optional(sortKey), ...terms },
});

export const watchAsk: Form<WatchAsk> = variants<WatchAsk>({
  subscribe: { topics: list(key) },
  unsubscribe: { topics: list(key) },
  renew: {},
  read: { request: uint, read },
});

export const watchTell = (failed: Shape<FailedReply>): Form<WatchTell> => {
  const entries = list(object<KeyedRecord>({ key, record: bytes }));
  const answer = variants<WatchAnswer>({
    records: { entries, degraded: flag, next: optional(sortKey) },
    failed,
  });
  return variants<WatchTell>({
    changed: { notifications: list(object<Notification>({ key, hash: uint64 })) },
    renew: { isFull: flag },
    lost: { partitions: list(uint) },
    answer: { request: uint, answer },
  });
};
