/** Hands out the rows of a shard in pages (RULES S6). */
import { knob } from '../../../core/base/knobs.ts';
import type { Knob } from '../../../core/base/knobs.ts';
import { DAMAGED_ROW, NO_FLOOR } from '../../../core/strong/acceptor.ts';
import { SUCCESSOR } from '../../../wire/strong-messages.ts';
import type { Call, CallAnswer, KeyedRow } from '../../../wire/strong-messages.ts';
import type { Shards } from './shards.ts';
import type { StrongStore } from './strong-store.ts';

type Dependencies = { readonly rows: StrongStore; readonly shards: Shards };

export const PAGE_ROWS: Knob = knob('shards.pageRows', 1000, [1, 2]);

/** The source adopts the new epoch, and so is durably sealed in the old one, before it answers. */
export const servePage = (
  { rows, shards }: Dependencies,
  { shard, epoch, after }: Extract<Call, { readonly type: 'page' }>,
  answer: (answer: CallAnswer) => void,
): void => {
  shards.adopt([{ shard, epoch }]);
  const [{ disk }, votes] = [rows, rows.votes.get(shard)];
  rows.whenAllDurable(() => {
    if (rows.disk !== disk) return answer({ type: 'not now' });
    // The votes changed during the commit: this node is deleting its rows, or has finished its own
    // copy. Start over, since a refusal would fail the caller's copy and pause the shard until the
    // next gossip round.
    if (rows.votes.get(shard)?.epoch !== votes?.epoch) {
      return servePage({ rows, shards }, { type: 'page', shard, epoch, after }, answer);
    }
    const stored = votes === undefined ? [] : rows.page(shard, after, PAGE_ROWS.value);
    if (shards.giveUpIfMisnamed(shard, stored)) return answer({ type: 'not now' });
    const found = stored.flatMap(({ key, row }): readonly KeyedRow[] =>
      key === undefined || key === SUCCESSOR
        ? []
        : [{ key, row: row === 'damaged' ? DAMAGED_ROW : row }],
    );
    const { epoch: of = 0, floor = NO_FLOOR } = rows.votes.get(shard) ?? {};
    answer({
      type: 'page',
      disk,
      epoch: of,
      lastVoted: rows.lastVotedIn(shard),
      floor,
      rows: found,
      next: stored.at(-1)?.name,
    });
  }, 'reply');
};
