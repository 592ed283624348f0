/**
 * What the Data view asks of the node that serves it, and what it gets. Keys, groups and sort keys
 * are escaped text, as `showKey` writes it; values and contexts are base64.
 */
import type { CollectionType } from '../../core/datatypes/content.ts';
import type { CborReading } from './value-text.ts';

/** A key of a database, 0 by default, or with `sort` a row of the group `key`. */
export type KeyName = {
  readonly key: string;
  readonly sort?: string | undefined;
  readonly database?: number;
};

export type DataQuery =
  | {
      readonly type: 'search';
      /** The scan begins anew when one of these three changes. */
      readonly prefix: string;
      readonly database?: number;
      readonly turn: number;
      /** The scan pauses after so many batches of names. */
      readonly batches?: number;
      /** The folders that are open, and the page of the tree, from 0. */
      readonly open?: readonly string[];
      readonly page?: number;
      /** When it changes, the keys' facts are read again, and a scan that has failed continues. */
      readonly refresh?: number;
    }
  | {
      readonly type: 'rows';
      readonly group: string;
      /** Only sort keys that begin with it. */
      readonly prefix: string;
      readonly reverse: boolean;
      /** The `next` of the page before. */
      readonly start?: string | undefined;
    }
  | ({
      readonly type: 'key';
      /** The `next` of the page of entries before. */
      readonly start?: string | undefined;
      /** The only field or member to list, in base64. */
      readonly sought?: string | undefined;
    } & KeyName);

/** A field or member, and the value or score that it had when its edit began. Both in base64. */
export type EditedEntry = { readonly name: string; readonly value: string };

/** A change of a collection. All bytes are in base64. */
export type EntryChange = {
  readonly action: 'add' | 'prepend' | 'remove';
  /** The member, field or element, and its value or score. */
  readonly bytes: readonly string[];
  /** Where the element stood, which tells equal ones in a list apart. */
  readonly index?: number;
  /** The entry that `add` replaces, also under another name, unless its value has changed. */
  readonly edited?: EditedEntry | undefined;
  /** Without it, `add` leaves any other existing field or score alone, and answers `exists`. */
  readonly overwrites?: boolean;
};

export type WriteOutcome = 'applied' | 'exists';

export type DataWrite =
  | ({
      readonly type: 'put';
      readonly value: string;
      readonly context: string;
      /** The key had an expiry when the edit began, so the put is refused if the key is gone. */
      readonly hadExpiry?: boolean;
    } & KeyName)
  | ({ readonly type: 'delete'; readonly context: string } & KeyName)
  /** Deletes a collection. Its pages have no context. */
  | ({ readonly type: 'clear' } & KeyName)
  | ({ readonly type: 'entry'; readonly collection: CollectionType } & EntryChange & KeyName)
  /** Replaces all siblings of the open key with one of them, unless `version` is outdated. */
  | { readonly type: 'keep'; readonly index: number; readonly version: string };

/** `follow` is answered once the result is not of the version `seen`, or else after a few seconds. */
export type DataRequest =
  | { readonly type: 'follow'; readonly query: DataQuery; readonly seen?: string | undefined }
  | DataWrite;

/** Without `result`, nothing has changed. */
export type Followed<Result> = { readonly version: string; readonly result?: Result };

export type KeyFacts = {
  /** In words, such as "sorted set" and "3 members". */
  readonly type: string;
  readonly size?: string;
  /** The time left, if it expires. */
  readonly ttlMs?: number | undefined;
};

export type TreeRow = Partial<KeyFacts> & {
  /** The name of a folder is the prefix of all in it, and ends with a colon. */
  readonly name: string;
  readonly kind: 'folder' | 'key' | 'group';
  readonly depth: number;
  /** The scanned names in a folder, at any depth. */
  readonly count?: number;
};

export type SearchResult = {
  /** One page of the tree. Keys have their facts once the state is not `scanning`. */
  readonly rows: readonly TreeRow[];
  readonly page: number;
  readonly pages: number;
  /** The names in the tree, and the earlier ones that have left it to bound the node's memory. */
  readonly found: number;
  readonly dropped: number;
  /** The share of the partitions that has been scanned, 0 to 1. */
  readonly progress: number;
  readonly state: 'scanning' | 'paused' | 'ended';
  /** Why the scan ended early. */
  readonly failure?: string | undefined;
};

export type Entry = {
  /** Previews as text, which are only for reading. */
  readonly cells: readonly string[];
  /** The beginning of the member, element or field's value as CBOR, if it decodes. */
  readonly cbor?: CborReading | undefined;
  /** Each cell in base64, or null if it is too large to be sent. */
  readonly bytes: readonly (string | null)[];
};

export type EntryPage = {
  readonly entries: readonly Entry[];
  /** In a list or a sorted set, the index of the first entry. */
  readonly first: number;
  /** Absent on the last page. */
  readonly next?: string | undefined;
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
  /** Empty for a collection. */
  readonly context: string;
  readonly ttlMs?: KeyFacts['ttlMs'];
  readonly degraded: boolean;
  /** Only of a strong key that has been written. */
  readonly strongVersion?: number;
  /** The bytes of each sibling. */
  readonly sizes: readonly number[];
  /** Each sibling, or its beginning. Only with `--show-values`. */
  readonly values?: readonly string[] | undefined;
  /** Such as "counter" or "lease, token 7". Absent for an ordinary value. */
  readonly summary?: string | undefined;
  readonly collection?: CollectionType;
  /** Of a collection, or the merged items of a mergeable value. Only with `--show-values`. */
  readonly page?: EntryPage | undefined;
};

export const PAGE_ROWS = 50;
/** The most that is shown or edited of one value. With a key and a context it fits into a frame. */
export const VALUE_BYTES_MAX: number = 32 * 1024;
