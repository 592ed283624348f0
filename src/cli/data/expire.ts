/** `coterie ttl` and `expire`. As in Redis, both count in seconds. */
import type { Command } from 'commander';
import { plainValuesOf } from '../../client/api/expiry.ts';
import type { Client, KeyInput } from '../../client/index.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { CommandFailure, EXIT, usage } from '../shared/exit.ts';
import { durationIn } from '../shared/flag-values.ts';
import { keyOrRowFrom, keyText, withKeyOrRow } from '../shared/key-input.ts';
import type { KeyFlags } from '../shared/key-input.ts';
import { print } from '../shared/terminal.ts';

type ExpiryFlags = ConnectionFlags & KeyFlags;

export const addExpiryCommands = (program: Command): void => {
  const keyed = (name: string): Command => withKeyOrRow(program.command(name).argument('<key>'));
  withConnection(keyed('ttl'), 'ttl session:7')
    .description(
      "print a key's remaining TTL in seconds: -1 if it has none, -2 if the key does not exist",
    )
    .action((text: string, flags: ExpiryFlags) =>
      withClient(flags, async (client) => {
        const ms = await ttlMsOf(client, keyOrRowFrom(text, flags));
        const seconds = ms === undefined ? -2 : ms === Infinity ? -1 : Math.round(ms / 1000);
        if (flags.json === true) print({ found: ms !== undefined, ttlMs: seconds < 0 ? null : ms });
        else process.stdout.write(`${seconds}\n`);
        if (ms === undefined) throw notFound(text, flags);
      }),
    );
  withConnection(keyed('expire'), 'expire session:7 30m')
    .argument('<duration>', '30m, 2h, or a number of seconds', durationIn('seconds'))
    .description("set a key's TTL; exit 3 if the key has siblings")
    .action((text: string, seconds: number, flags: ExpiryFlags) =>
      withClient(flags, async (client) => {
        const ttlMs = Math.round(seconds * 1000);
        if (ttlMs < 1)
          throw usage('the TTL must be at least 1ms. To remove a key now, use delete.');
        const found = await client.expire(keyOrRowFrom(text, flags), ttlMs);
        if (flags.json === true) print({ outcome: found ? 'applied' : 'refused', found });
        else if (found) process.stdout.write('OK\n');
        if (!found) throw notFound(text, flags);
      }),
    );
};

const notFound = (text: string, flags: KeyFlags): CommandFailure =>
  new CommandFailure(`${keyText(text, flags)}: not found`, EXIT.notFound);

const ttlMsOf = async (client: Client, key: KeyInput): Promise<number | undefined> => {
  const read = await plainValuesOf((options) => client.get(key, options));
  // The expiry methods of any handle serve all types.
  if (read === undefined) return client.counterOf(key).ttlMs();
  if (read.state !== 'found') return undefined;
  return Math.max(0, (read.expiresAtMs ?? Infinity) - Date.now());
};
