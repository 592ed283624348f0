/**
 * `coterie restore --overwrite`: writes the values of selected keys as new writes, which replace
 * newer ones and deletes. Without `--yes` it only reads, and prints a plan.
 */
import { nodeDigest } from '../../adapters/node-digest.ts';
import { systemClock } from '../../adapters/system-clock.ts';
import { CoterieError } from '../../client/index.ts';
import type { Client } from '../../client/index.ts';
import type { BackupRow } from '../../core/backup/backup.ts';
import { decodeBundle } from '../../core/backup/bundle.ts';
import { counted } from '../../core/base/counted.ts';
import { databaseOf } from '../../core/base/databases.ts';
import { isCacheFull } from '../../core/base/errors.ts';
import { byteString, showKey } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { decodeRecord } from '../../core/record/record-bytes.ts';
import { ask } from '../admin/operator.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { Progress } from '../shared/progress.ts';
import { SendWindow } from '../shared/send-window.ts';
import { finishingKeys } from '../shared/signals.ts';
import { print, printable } from '../shared/terminal.ts';
import { OverwriteWriter } from './overwrite-writer.ts';
import { checkWasPlain } from './restore-batches.ts';
import { restorePlanOf } from './restore-nodes.ts';
import { NAMED_KEYS_MAX } from './restore-source.ts';
import type { RestoreSource } from './restore-source.ts';
import { shownValueOf } from './shown-value.ts';
import type { ShownValue } from './shown-value.ts';
import { prepareStrongKeys, strongTestOf } from './strong-keys.ts';

type OverwriteFlags = ConnectionFlags & { readonly yes?: boolean };

const KEYS_AT_ONCE = 64;
const EXAMPLES_MAX = 10;

/** The keys that were replaced, or would be. */
class Tally {
  keys = 0;
  strong = 0;
  /** Selected keys that the backup holds as deleted or expired. */
  leftAlone = 0;
  readonly examples: string[] = [];
  readonly strongKeys: string[] = [];
  readonly #byDatabase = new Map<number, number>();

  add(key: Key, isStrong: boolean): void {
    const database = databaseOf(key);
    this.keys += 1;
    this.#byDatabase.set(database, (this.#byDatabase.get(database) ?? 0) + 1);
    if (isStrong && ++this.strong <= NAMED_KEYS_MAX) this.strongKeys.push(showKey(key));
    if (!isStrong && this.examples.length < EXAMPLES_MAX) this.examples.push(showKey(key));
  }

  get databases(): readonly { readonly database: number; readonly keys: number }[] {
    return [...this.#byDatabase]
      .map(([database, keys]) => ({ database, keys }))
      .toSorted((a, b) => a.database - b.database);
  }
}

export const overwrite = async (
  client: Client,
  site: string | undefined,
  source: RestoreSource,
  flags: OverwriteFlags,
): Promise<void> => {
  const isPlan = flags.yes !== true;
  const { features } = source.manifest;
  if (!isPlan && features !== undefined) await ask(client, 'features.require', { features });
  const tally = new Tally();
  const restoreRow = await rowRestorer(client, source, flags, tally);
  const progress = new Progress('records', source.total, flags.json !== true);
  const restoreAll = async (stop?: AbortSignal): Promise<void> => {
    for await (const { rows, read } of source.batches()) {
      stop?.throwIfAborted();
      progress.step(read - rows.length);
      await eachAtOnce(rows, async (row) => {
        stop?.throwIfAborted();
        await restoreRow(row);
        progress.moved(row.record.length, 1);
        progress.step();
      });
    }
  };
  try {
    await (isPlan ? restoreAll() : finishingKeys(restoreAll));
  } catch (error) {
    if (!(error instanceof CoterieError)) throw error;
    const done = `${counted(tally.keys, 'key')} replaced so far. Run the command again.`;
    const details = { ...error.details, outcome: 'unknown' };
    throw new CoterieError(error.code, `${done} Cause: ${error.message}`, details);
  } finally {
    progress.end();
  }
  if (flags.json === true) {
    const { keys, databases, strong, strongKeys, leftAlone } = tally;
    const counts = { keys, databases, strong, strongKeys, leftAlone };
    print({ dir: source.dir, site, written: !isPlan, ...counts, ...source.report() });
  } else {
    const lines = [...linesOf(tally, isPlan, source.manifest.startedAt), ...source.lines()];
    process.stdout.write(printable(`${lines.join('\n')}\n`));
  }
  if (isPlan && tally.keys > 0) {
    throw new CommandFailure('nothing was changed: to go ahead, add --yes', EXIT.refused);
  }
  source.throwIfFailed();
};

/** A function that checks one row, counts it, and with `--yes` writes it. */
const rowRestorer = async (
  client: Client,
  source: RestoreSource,
  flags: OverwriteFlags,
  tally: Tally,
): Promise<(row: BackupRow) => Promise<void>> => {
  const plan = await restorePlanOf(client);
  const modes = plan.modes.map((mode) => ({ ...mode, prefix: byteString(mode.prefix) }));
  const writer = await OverwriteWriter.open(
    client,
    new SendWindow(systemClock, flags.timeout),
    plan,
  );
  const isStrongKey = await strongTestOf(client);
  const versionFloor = source.manifest.strong?.versionFloor ?? 0;
  let floorRaised: Promise<unknown> | undefined;

  /** Throws RangeError if the key cannot be written. */
  const valueOf = ({ key, record: entry }: BackupRow, isStrong: boolean) => {
    const bundle = decodeBundle(entry, nodeDigest.md5);
    const record = decodeRecord(bundle.record);
    const hasOne = isStrong || modes.find(({ prefix }) => key.startsWith(prefix))?.isLastWriteWins;
    const mode = hasOne ? 'last-write-wins' : 'causal';
    const value = shownValueOf(record, bundle.segments, mode, client.nowMs());
    if (value === undefined) return undefined;
    if (!isStrong) checkWasPlain(record);
    const excess = writer.excessOf(value, isStrong);
    if (excess !== undefined) throw new RangeError(excess);
    return value;
  };

  const write = async (key: Key, value: ShownValue, isStrong: boolean): Promise<void> => {
    // Versions must pass those of the backup's cluster, which may be another one (RULES S8).
    if (isStrong) {
      await (floorRaised ??= prepareStrongKeys(client, flags, { prefixes: [], versionFloor }));
    }
    const refusal = await writer.write(key, value, isStrong).catch((error: unknown) => {
      if (!(error instanceof CoterieError)) throw error;
      if ((!error.retryable || isCacheFull(error)) && error.outcome === 'refused')
        return error.message;
      throw new CoterieError(error.code, `${showKey(key)}: ${error.message}`, error.details);
    });
    if (refusal !== undefined) throw new RangeError(refusal);
  };

  return async (row) => {
    const isStrong = isStrongKey(row.key);
    try {
      const value = valueOf(row, isStrong);
      if (value === undefined) {
        tally.leftAlone += 1;
        return;
      }
      if (flags.yes === true) await write(row.key, value, isStrong);
      tally.add(row.key, isStrong);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      source.refuse(row.key, error.message);
    }
  };
};

/** After a failure it begins no further row, and waits for those that it has begun. */
const eachAtOnce = async (
  rows: readonly BackupRow[],
  task: (row: BackupRow) => Promise<void>,
): Promise<void> => {
  const failures: unknown[] = [];
  const waiting = rows.values();
  const work = async (): Promise<void> => {
    for (const row of waiting) {
      await task(row).catch((error: unknown) => failures.push(error));
      if (failures.length > 0) return;
    }
  };
  await Promise.all(Array.from({ length: KEYS_AT_ONCE }, work));
  if (failures.length > 0) throw failures[0];
};

const linesOf = (tally: Tally, isPlan: boolean, takenAt: string): readonly string[] => {
  const { keys, strong, strongKeys, examples, leftAlone } = tally;
  const verb = isPlan ? 'would replace' : 'replaced';
  const listed = (names: readonly string[], all: number): string[] =>
    [...names.toSorted(), ...(all > names.length ? [`and ${all - names.length} more`] : [])].map(
      (name) => `  ${name}`,
    );
  const where = tally.databases.map((each) => `${each.keys} in database ${each.database}`);
  const lines = [`${verb} ${counted(keys, 'key')} with the values of the backup from ${takenAt}`];
  if (keys > 0) lines[0] += `: ${where.join(', ')}`;
  if (isPlan) lines.push(...listed(examples, keys - strong));
  if (strong > 0) {
    lines.push(
      `that includes ${counted(strong, 'strong key')}, which will be replaced even if held as a lock:`,
    );
    lines.push(...listed(strongKeys, strong));
  }
  if (leftAlone > 0) {
    lines.push(
      `not changed: ${counted(leftAlone, 'key')} that the backup holds as deleted or expired`,
    );
  }
  return lines;
};
