/**
 * What the Data view asks of the node that serves it, and what it gets. Keys, groups and sort keys
 * are escaped text, as `showKey` writes it; values and contexts are base64.
 */

/** A plain key, or with `sort` a row of the group `key`. */
export type KeyName = { readonly key: string; readonly sort?: string | undefined };

export type DataQuery =
  /** Another `turn` searches again. */
  | { readonly type: 'search'; readonly prefix: string; readonly turn: number }
  | {
      readonly type: 'rows';
      readonly group: string;
      /** Only sort keys that begin with it. */
      readonly prefix: string;
      readonly reverse: boolean;
      /** The `next` of the page before. */
      readonly start?: string | undefined;
    }
  | ({ readonly type: 'key' } & KeyName);

export type DataWrite =
  | ({ readonly type: 'put'; readonly value: string; readonly context: string } & KeyName)
  | ({ readonly type: 'delete'; readonly context: string } & KeyName)
  /** Replaces all siblings of the open key with one of them, unless `version` is outdated. */
  | { readonly type: 'keep'; readonly index: number; readonly version: string };

/** `follow` is answered once the result is not of the version `seen`, or else after a few seconds. */
export type DataRequest =
  | { readonly type: 'follow'; readonly query: DataQuery; readonly seen?: string | undefined }
  | DataWrite;

/** Without `result`, nothing has changed. */
export type Followed<Result> = { readonly version: string; readonly result?: Result };

export type SearchResult = {
  readonly found: readonly { readonly name: string; readonly kind: 'key' | 'group' }[];
  /** The share of the partitions that has been searched, 0 to 1. */
  readonly progress: number;
  /** `full`: it stopped at `FOUND_MAX`. */
  readonly state: 'searching' | 'complete' | 'full';
};

export type RowSummary = {
  readonly sort: string;
  /** The parts of a sort key that `sortKey` made. */
  readonly label?: string | undefined;
  /** The bytes of each sibling. */
  readonly sizes: readonly number[];
  /** Of a typed key, such as "set of 3 members". It then has one size, that of its content. */
  readonly typed?: string | undefined;
  /** The beginning of the first sibling or of the content, escaped. Only with `--show-values`. */
  readonly text?: string | undefined;
};

export type RowsResult = {
  readonly rows: readonly RowSummary[];
  /** Absent on the last page. */
  readonly next?: string | undefined;
};

export type KeyResult = {
  readonly label?: RowSummary['label'];
  readonly state: 'found' | 'deleted' | 'never-seen';
  readonly context: string;
  readonly degraded: boolean;
  /** Only of a strong key that has been written. */
  readonly strongVersion?: number;
  /** The bytes of each sibling. */
  readonly sizes: readonly number[];
  /** Each sibling, or its beginning. Only with `--show-values`. */
  readonly values?: readonly string[] | undefined;
  readonly typed?: RowSummary['typed'];
  /**
   * In place of `values`: the total of a counter, the first members of a set, or the first fields of
   * a map as a name and a value. Each is escaped and may be cut short. Only with `--show-values`.
   */
  readonly entries?: readonly (readonly string[])[] | undefined;
  /** How many members or fields are not among `entries`. */
  readonly more?: number | undefined;
};

export const FOUND_MAX = 500;
export const PAGE_ROWS = 50;
export const ENTRIES_MAX = 200;
/** The most that is shown or edited of one value. With a key and a context it fits into a frame. */
export const VALUE_BYTES_MAX: number = 32 * 1024;
