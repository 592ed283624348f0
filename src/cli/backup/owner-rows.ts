/** Reads a partition from one complete owner. Unlike a backup it merges nothing, so it needs no files. */
import { pause } from '../../client/api/pause.ts';
import { ALL_LEAVES } from '../../core/merkle/leaf-runs.ts';
import type { Clock } from '../../ports/clock.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';
import { Holder, rowsIn } from './holder.ts';
import { sortNameOf } from './merged-rows.ts';
import type { RowBatches } from './merged-rows.ts';
import type { Sources } from './sources.ts';

const TRIES_MAX = 8;
/** The time that the nodes get to learn of a move or a failure. */
const AGAIN_AFTER_MS = 250;

/** Yields each row once. If the owner fails or gives the partition away, another goes on. */
export async function* ownerRows(sources: Sources, partition: number, clock: Clock): RowBatches {
  let reached = '';
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const owners = sources.all.filter(({ plan }) => plan.complete.includes(partition));
    const preferred = owners.filter(({ plan }) => tries > 0 || !plan.isAside);
    const source = preferred[(partition + tries) % preferred.length] ?? owners[0];
    const holder = source && new Holder(source, partition, clock);
    const from = reached;
    for await (const page of holder?.pages(ALL_LEAVES) ?? []) {
      if (!holder!.isComplete) break;
      const rows = rowsIn(page).filter((row) => from === '' || sortNameOf(row) > from);
      if (rows.length > 0) reached = sortNameOf(rows.at(-1)!);
      yield rows;
    }
    if (holder?.isComplete === true) return;
    await pause(clock, AGAIN_AFTER_MS);
    await sources.open();
  }
  throw new CommandFailure(
    `no owner of partition ${partition} answered with a complete copy: see coterie status`,
    EXIT.refused,
  );
}
