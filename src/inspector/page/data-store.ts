/** What the Data view has open, and how it follows queries and writes. */
import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import type { DataQuery, DataRequest, Followed, KeyName } from '../data/data-messages.ts';
import { ask, link, welcome } from './store.ts';

/** All names are escaped text. With `group`, the open key is its row `sort`. */
export type DataPlace = {
  readonly find?: string | undefined;
  readonly key?: string | undefined;
  readonly group?: string | undefined;
  readonly sort?: string | undefined;
};

export const place = signal<DataPlace>({});

export const openKeyOf = ({ key, group, sort }: DataPlace): KeyName | undefined => {
  if (group !== undefined) return sort === undefined ? undefined : { key: group, sort };
  return key === undefined ? undefined : { key };
};

/** The place as the parts of an address. */
export const partsOfPlace = (): Record<string, string> =>
  Object.fromEntries(
    (['find', 'key', 'group', 'sort'] as const).flatMap((name) => {
      const value = place.value[name];
      return value === undefined ? [] : [[name, value]];
    }),
  );

/** Closes the open key or row, or else the open group. */
export const closeInnermost = (): void => {
  const { find, group, sort } = place.value;
  place.value = sort === undefined ? { find } : { find, group };
};

/** Longer than a poll waits and a write may take. */
const ANSWER_MS = 8000;
/** A key that changes all the time is drawn only this often. */
const REDRAW_MS = 150;
const RETRY_MS = 2000;

export const askData = <T>(request: DataRequest): Promise<T> =>
  ask<T>(welcome.value?.node ?? '', { type: 'data', request }, ANSWER_MS);

export type Live<Result> = {
  readonly version?: string;
  readonly result?: Result;
  /** Why there is no result, or why it may be outdated. */
  readonly trouble?: string;
};

/** The latest result of `query`. One with `isFinal` ends when that says so, or when it fails. */
export const useLive = <Result>(
  query: DataQuery,
  isFinal?: (result: Result) => boolean,
): Live<Result> => {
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
          setLive({ id, version, result });
          if (isFinal?.(result)) return;
        }
        setTimeout(poll, REDRAW_MS);
      } catch (error) {
        if (isOver) return;
        seen = undefined;
        const trouble = (error as Error).message;
        setLive((before) => ({ ...(before.id === id && before), id, trouble }));
        if (isFinal === undefined) setTimeout(poll, RETRY_MS);
      }
    };
    void poll();
    return () => (isOver = true);
  }, [id, isConnected]);
  return live.id === id ? live : {};
};
