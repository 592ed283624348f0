/**
 * Reads the pages of one pass over the partitions. In a small store the time goes into round trips,
 * so the first pages of the next partitions are read ahead, while most pages are small.
 */
import { knob } from '../../core/base/knobs.ts';
import { CommandError } from '../../core/datatypes/results.ts';
import type { KeysReply, ScanRequest } from '../../wire/client-messages.ts';
import type { FailedReply } from '../../wire/peer-messages.ts';
import { failureOf } from './failures.ts';
import type { NodeRequests } from './node-requests.ts';

export type Wanted = Pick<ScanRequest, 'database' | 'prefix'>;

/** A page that is read ahead has at most so many rows. */
const SMALL_ROWS = knob('redis.smallPageRows', 64, [2]);
/** So many of the pages must be whole, small partitions. A busy owner cuts even such a page short. */
const SMALL_SHARE = 3 / 4;
/**
 * A pass holds at most so many such pages. It asks for none while the whole port awaits as many,
 * since an owner refuses pages once 64 wait.
 */
const AHEAD_MAX = knob('redis.pagesAhead', 24, [1, 3]);

export class PageReader {
  readonly #requests: NodeRequests;
  readonly #partitions: number;
  readonly #wanted: Wanted;
  readonly #ahead = new Map<number, Promise<KeysReply | FailedReply>>();
  /** No page of this partition or a later one has been asked for. */
  #unasked = 0;
  readonly #seen = { pages: 0, small: 0, keys: 0 };

  constructor(requests: NodeRequests, partitions: number, wanted: Wanted) {
    this.#requests = requests;
    this.#partitions = partitions;
    this.#wanted = wanted;
  }

  /** The pass ends after `keysLeft` more keys. A page that was read ahead ignores `limit`. */
  async read(
    { partition, after, limit }: Pick<ScanRequest, 'partition' | 'after' | 'limit'>,
    keysLeft = Infinity,
  ): Promise<KeysReply> {
    const early = this.#ahead.get(partition);
    this.#ahead.delete(partition);
    this.#unasked = Math.max(this.#unasked, partition + 1);
    const page = await (early ?? this.#requests.scan({ partition, after, limit, ...this.#wanted }));
    if (page.type === 'failed') throw new CommandError(failureOf(page, 'read').text);
    const [seen, { length }] = [this.#seen, page.keys];
    seen.pages += 1;
    seen.keys += length;
    if ((after ?? page.next) === undefined && length < SMALL_ROWS.value) seen.small += 1;
    if (seen.small >= SMALL_SHARE * seen.pages)
      this.#readAhead(((keysLeft - length) * seen.pages) / (seen.keys + 1));
    return page;
  }

  #readAhead(likelyPages: number): void {
    const [requests, ahead] = [this.#requests, this.#ahead];
    while (
      this.#unasked < this.#partitions &&
      ahead.size < likelyPages &&
      Math.max(ahead.size, requests.openScans) < AHEAD_MAX.value
    ) {
      const partition = this.#unasked++;
      ahead.set(partition, requests.scan({ partition, limit: SMALL_ROWS.value, ...this.#wanted }));
    }
  }
}
