/** What the Data view has open, and how it follows queries and writes. */
import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import type { DataQuery, DataRequest, Followed, KeyName } from '../data/data-messages.ts';
import { ask, askToWrite, link, welcome } from './store.ts';
import { mayLeave } from './unsaved.ts';

/** All names are escaped text. With `group`, the open key is its row `sort`. */
export type DataPlace = {
  readonly db?: string | undefined;
  readonly find?: string | undefined;
  readonly key?: string | undefined;
  readonly group?: string | undefined;
  readonly sort?: string | undefined;
};

export const place = signal<DataPlace>({});

/** Whether a backslash in a typed name begins an escape. */
export const hasEscapes = signal(false);

export const escapedOf = (typed: string): string =>
  hasEscapes.value ? typed : typed.replaceAll('\\', '\\\\');

/** An escaped name as it would be typed. This turns escapes on if it cannot be typed without. */
export const typedOf = (escaped: string): string => {
  const parts = escaped.split('\\\\');
  if (parts.some((part) => part.includes('\\'))) hasEscapes.value = true;
  return hasEscapes.value ? escaped : parts.join('\\');
};

export const openKeyOf = ({ db = '0', key, group, sort }: DataPlace): KeyName | undefined => {
  if (group !== undefined) return sort === undefined ? undefined : { key: group, sort };
  return key === undefined ? undefined : { key, database: Number(db) };
};

/** The place as the parts of an address. */
export const partsOfPlace = (): Record<string, string> =>
  Object.fromEntries(
    (['db', 'find', 'key', 'group', 'sort'] as const).flatMap((name) => {
      const value = place.value[name];
      return value === undefined ? [] : [[name, value]];
    }),
  );

/** Changes the place, unless the user prefers to keep an unsaved edit of the open key. */
export const goTo = (next: DataPlace): void => {
  const isSameKey = JSON.stringify(openKeyOf(next)) === JSON.stringify(openKeyOf(place.value));
  if (isSameKey || mayLeave()) place.value = next;
};

/** Replaces what is open, and keeps the search. */
export const openOnly = (opened: DataPlace): void => {
  const { db, find } = place.value;
  goTo({ db, find, ...opened });
};

/** Closes the open key or row, or else the open group. */
export const closeInnermost = (): void => {
  const { group, sort } = place.value;
  openOnly(sort === undefined ? {} : { group });
};

/** Longer than a poll waits and two reads may take. */
const ANSWER_MS = 10_000;
/** A key that changes all the time is drawn only this often. */
const REDRAW_MS = 150;
const RETRY_MS = 2000;

/** A frame of over 64 KiB would end the connection. */
const REQUEST_BYTES_MAX = 65_000;

export const askData = async <T>(request: DataRequest): Promise<T> => {
  if (new Blob([JSON.stringify(request)]).size > REQUEST_BYTES_MAX) {
    throw new RangeError(
      `the request was not sent, because it exceeds the inspector's limit of ${REQUEST_BYTES_MAX} bytes`,
    );
  }
  const send = request.type === 'follow' ? ask : askToWrite;
  return send<T>(welcome.value?.node ?? '', { type: 'data', request }, ANSWER_MS);
};

export type Live<Result> = {
  readonly version?: string;
  readonly result?: Result;
  /** When the result arrived. */
  readonly atMs?: number;
  /** The result is still that of the query before. */
  readonly isStale?: boolean;
  /** Why there is no result, or why it may be outdated. */
  readonly trouble?: string;
};

/** The latest result of `query`. */
export const useLive = <Result>(query: DataQuery): Live<Result> => {
  const id = JSON.stringify(query);
  const [live, setLive] = useState<Live<Result> & { readonly id?: string }>({});
  const isConnected = link.value === 'connected';
  useEffect(() => {
    if (!isConnected) return undefined;
    let isOver = false;
    let seen: string | undefined;
    const poll = async (): Promise<void> => {
      if (isOver) return;
      try {
        const { version, result } = await askData<Followed<Result>>({
          type: 'follow',
          query,
          seen,
        });
        if (isOver) return;
        if (result !== undefined) {
          seen = version;
          setLive({ id, version, result, atMs: Date.now() });
        }
        setTimeout(poll, REDRAW_MS);
      } catch (error) {
        if (isOver) return;
        seen = undefined;
        const trouble = (error as Error).message;
        setLive((before) => ({ ...(before.id === id && before), id, trouble }));
        setTimeout(poll, RETRY_MS);
      }
    };
    void poll();
    return () => (isOver = true);
  }, [id, isConnected]);
  return { ...live, isStale: live.id !== id };
};
