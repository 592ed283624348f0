/** `coterie restore` without `--overwrite`: merges records with what the cluster holds. */
import { CoterieError } from '../../client/index.ts';
import type { Client } from '../../client/index.ts';
import type { BackupRow } from '../../core/backup/backup.ts';
import { counted } from '../../core/base/counted.ts';
import { ask } from '../admin/operator.ts';
import { ownersOf } from '../admin/ring.ts';
import { Progress } from '../shared/progress.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { SendWindow } from '../shared/send-window.ts';
import { print, printable } from '../shared/terminal.ts';
import { accessThrough } from './cluster-access.ts';
import { BATCH_BYTES, Batches } from './restore-batches.ts';
import type { Batch } from './restore-batches.ts';
import { Delivery } from './restore-delivery.ts';
import { RestoreNodes, restorePlanOf } from './restore-nodes.ts';
import type { RestoreSource } from './restore-source.ts';
import { prepareStrongKeys, strongTestOf } from './strong-keys.ts';

const BATCHES_IN_FLIGHT = 8;

type RowSource = Pick<RestoreSource, 'batches' | 'refuse'>;
type Missed = { readonly node: string; readonly reason: string; records: number };

export const mergeBackup = async (
  client: Client,
  site: string | undefined,
  source: RestoreSource,
  flags: ConnectionFlags,
): Promise<void> => {
  const { strong, features } = source.manifest;
  const ring = await ownersOf(client);
  const hasStrong = await prepareStrongKeys(client, flags, strong);
  if (features !== undefined) await ask(client, 'features.require', { features });
  const access = accessThrough(client, flags);
  const window = new SendWindow(access.clock, flags.timeout);
  const batches = new Batches(ring.partitions, await strongTestOf(client), window);
  const nodes = new RestoreNodes(access, window, features);
  const { timeoutMs } = window;
  const delivery = new Delivery(nodes, access.clock, ring, await restorePlanOf(client), timeoutMs);
  const merge = new Merge(source, delivery, new Progress('records', source.total, !flags.json));
  try {
    await nodes.open();
    await merge.run(batches);
  } catch (error) {
    if (!(error instanceof CoterieError)) throw error;
    const merged = `${merge.records} of ${source.total} records merged so far. Run the command again with --yes.`;
    const details = { ...error.details, outcome: 'unknown' };
    throw new CoterieError(error.code, `${merged} Cause: ${error.message}`, details);
  } finally {
    await nodes.close();
  }
  const { records, newer } = merge;
  const missed = [...merge.missed.values()];
  if (flags.json === true) {
    print({ dir: source.dir, site, records, newer, missed, ...source.report() });
  } else {
    const count = source.isShort ? `${records} of ${source.total}` : records;
    const [where, others] =
      site === undefined
        ? ['', '']
        : [` into the site ${site}`, '. The other sites get them by replication'];
    const lines = [
      `${count} records merged${where}; each is on the disks of a write quorum${others}`,
      ...missed.map(
        (each) =>
          `${each.node} missed ${counted(each.records, 'record')} (${each.reason}). \`coterie status --wait\` returns when it has caught up.`,
      ),
      newer > 0 &&
        `${counted(newer, 'key')} had newer writes or deletes, which were kept. To restore the backup's values instead, use --overwrite with --prefix, --key or --db`,
      hasStrong &&
        'strong keys that already had a value were kept. To replace them, use --overwrite.',
      ...source.lines(),
    ];
    process.stdout.write(printable(`${lines.filter((line) => line !== false).join('\n')}\n`));
  }
  source.throwIfFailed();
};

/** Reads the backup while a few batches are under way, and counts what became of them. */
export class Merge {
  records = 0;
  newer = 0;
  readonly missed = new Map<string, Missed>();
  readonly #source: RowSource;
  readonly #delivery: Delivery;
  readonly #progress: Progress;
  /** None of these rejects: a failure goes to `#failures`. */
  readonly #inFlight = new Set<Promise<unknown>>();
  readonly #failures: unknown[] = [];

  constructor(source: RowSource, delivery: Delivery, progress: Progress) {
    this.#source = source;
    this.#delivery = delivery;
    this.#progress = progress;
  }

  async run(batches: Batches): Promise<void> {
    try {
      for await (const { rows, read } of this.#source.batches()) {
        this.#progress.step(read - rows.length);
        for (const row of rows) {
          const full = this.#add(batches, row);
          if (full !== undefined) await this.#send(full);
        }
      }
      for (const batch of batches.rest()) await this.#send(batch);
    } finally {
      await Promise.all(this.#inFlight);
      this.#progress.end();
    }
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  #add(batches: Batches, row: BackupRow): Batch | undefined {
    try {
      return batches.add(row);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      this.#source.refuse(row.key, error.message);
      this.#progress.step();
      return undefined;
    }
  }

  /** Resolves when there is room for the next batch. */
  async #send(batch: Batch): Promise<void> {
    if (this.#failures.length > 0) throw this.#failures[0];
    const sent: Promise<unknown> = this.#deliver(batch)
      .catch((error: unknown) => this.#failures.push(error))
      .then(() => this.#inFlight.delete(sent));
    this.#inFlight.add(sent);
    // Each strong key is a round of consensus, and one record may have hundreds of megabytes.
    if (batch.kind === 'strong' || batch.bytes > BATCH_BYTES) await sent;
    if (this.#inFlight.size >= BATCHES_IN_FLIGHT) await Promise.race(this.#inFlight);
  }

  async #deliver(batch: Batch): Promise<void> {
    const { rows, bytes } = batch;
    const outcome = await this.#delivery.deliver(batch);
    if (outcome.type === 'refused' && rows.length > 1) {
      // One key must not keep the others of its batch out.
      for (const row of rows) {
        await this.#deliver({ ...batch, rows: [row], bytes: row.record.length });
      }
      return;
    }
    this.#progress.step(rows.length);
    if (outcome.type === 'refused') return this.#source.refuse(rows[0]!.key, outcome.reason);
    this.#progress.moved(bytes, rows.length);
    this.records += rows.length;
    this.newer += outcome.newer;
    for (const { node, reason } of outcome.missed) {
      const missed = this.missed.get(node) ?? { node, reason, records: 0 };
      missed.records += rows.length;
      this.missed.set(node, missed);
    }
  }
}
