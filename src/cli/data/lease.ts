/** `coterie lease`: runs a program while it holds a lock. */
import { once } from 'node:events';
import { Option } from 'commander';
import type { Command } from 'commander';
import type { Client, CoterieError, Lease } from '../../client/index.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { CommandFailure, EXIT, usage } from '../shared/exit.ts';
import { requireUnits } from '../shared/flag-values.ts';
import { keyOrRowFrom, keyText, withKeyOrRow } from '../shared/key-input.ts';
import type { KeyFlags } from '../shared/key-input.ts';
import { note } from '../shared/terminal.ts';
import { startProcessGroup } from './process-group.ts';

type LeaseFlags = ConnectionFlags & KeyFlags & { readonly ttl: number; readonly wait?: number };

/** A lease that is not renewed aborts with a quarter of its time left. The program gets half of that. */
const GRACE_SHARE = 1 / 8;

export const addLeaseCommand = (program: Command): void => {
  const command = withKeyOrRow(program.command('lease').argument('<key>').argument('<command...>'));
  withConnection(command, 'lease lock:report --wait 0 -- ./report.sh --daily')
    .usage('[options] <key> -- <command...>')
    .description(
      'run a program under a distributed lock on a strong key, with the fencing token in FENCING_TOKEN; terminate the program if the lock is lost',
    )
    .addOption(
      new Option(
        '--ttl <duration>',
        'TTL of the lock: how long it outlives a holder that has died',
      ).default(15_000, '15s'),
    )
    .option(
      '--wait <duration>',
      'how long to wait for the lock; 0 tries once (default: --timeout, or indefinitely)',
    )
    .action((text: string, words: readonly string[], flags: LeaseFlags) => {
      if (process.platform === 'win32')
        throw usage('lease is not supported on Windows, which has no process groups');
      if (!process.argv.slice(0, -words.length).includes('--')) {
        throw usage(
          'write -- before the program, so that its flags are passed to it: lease KEY -- COMMAND',
        );
      }
      return withClient(flags, async (client) => {
        const lease = await acquire(client, text, flags);
        try {
          process.exitCode = await runUnder(lease, words, flags.ttl * GRACE_SHARE);
        } finally {
          await lease.release();
        }
      });
    });
  requireUnits(command);
};

/** The first try does not wait, so that a wrong address fails and a wait is announced. */
const acquire = async (client: Client, text: string, flags: LeaseFlags): Promise<Lease> => {
  const { ttl: ttlMs, wait: timeoutMs = flags.timeout } = flags;
  const key = keyOrRowFrom(text, flags);
  try {
    return await client.lease(key, { ttlMs, timeoutMs: 0 });
  } catch (error) {
    if (timeoutMs === 0 || (error as CoterieError).details?.['held'] !== true) throw error;
    note(`waiting for ${keyText(text, flags)}, which has another holder`);
    return client.lease(key, { ttlMs, timeoutMs });
  }
};

/** Resolves to the program's exit code, once the children that it left behind are ended too. */
const runUnder = async (
  { token, signal }: Lease,
  words: readonly string[],
  graceMs: number,
): Promise<number> => {
  signal.throwIfAborted();
  const lost = once(signal, 'abort').then(() => signal.reason as CoterieError);
  const group = await startProcessGroup(words, { ...process.env, FENCING_TOKEN: String(token) });
  const ending = await Promise.race([group.exited, lost]);
  if (typeof ending === 'number') {
    await group.end(graceMs);
    return ending;
  }
  // After a sleep, or if the key was deleted or overwritten, the next holder may be running already.
  const lateMs = ending.code === 'TIMEOUT' ? Number(ending.details['lateMs']) : Infinity;
  await group.end(Math.max(0, graceMs - lateMs));
  await group.exited;
  throw new CommandFailure(`${ending.message}, so ${words[0]} was ended`, EXIT.unknown);
};
