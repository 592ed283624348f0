/** What a backup notes of strong prefixes, and what a restore does about them first (RULES S8). */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../client/index.ts';
import type { BackupOfStrong } from '../../core/backup/backup.ts';
import { byteString, showBytes, showKey } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { unescapeKey } from '../../core/base/key-text.ts';
import { answered, ask, askEveryNode } from '../admin/operator.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';

const POLL_MS = 100;
const POLLS_MAX = 300;

const floorOf = async (client: Client, args = {}): Promise<number> =>
  (await ask<{ readonly version: number }>(client, 'strong.floor', args)).version;

export const backupOfStrong = async (client: Client): Promise<BackupOfStrong | undefined> => {
  const { strong } = await client.ring();
  return strong && { prefixes: strong.map(showKey), versionFloor: await floorOf(client) };
};

/** A function that tells whether a key is strong in the cluster. */
export const strongTestOf = async (client: Client): Promise<(key: Key) => boolean> => {
  const { strong = [] } = await client.ring();
  return (key) => strong.some((prefix) => key.startsWith(prefix));
};

/**
 * Throws a failure unless the backup's strong prefixes are strong here. Then raises the floor of
 * versions, also for a backup that notes none, and returns whether the cluster has strong keys.
 */
export const prepareStrongKeys = async (
  client: Client,
  flags: ConnectionFlags,
  { prefixes, versionFloor }: BackupOfStrong = { prefixes: [], versionFloor: 0 },
): Promise<boolean> => {
  const { strong = [] } = await client.ring();
  const lacking = prefixes
    .map((text) => unescapeKey(text)!)
    .filter((prefix) => !strong.some((each) => byteString(prefix).startsWith(each)));
  if (lacking.length > 0) {
    throw new CommandFailure(
      'nothing was restored, since the backup has strong prefixes that this cluster lacks. ' +
        `First run: coterie strong add ${asArguments(lacking.map(showBytes))}`,
      EXIT.refused,
    );
  }
  if (strong.length === 0) return false;
  const floor = await floorOf(client, { version: versionFloor });
  // Any node may propose, and each uses the floor that it knows.
  for (let polls = 0; polls < POLLS_MAX; polls++) {
    const floors = answered(await askEveryNode(client, flags, floorOf));
    if (floors.every((each) => each >= floor)) return true;
    await sleep(POLL_MS);
  }
  throw new CommandFailure(
    'nothing was restored, because some nodes did not confirm the new minimum for fencing tokens. Check `coterie status --every-node`, and try again.',
    EXIT.refused,
  );
};

/** Escaped prefixes, safe to paste into a shell. */
const asArguments = (texts: readonly string[]): string =>
  texts.every((text) => /^\w[\w:/.-]*$/.test(text))
    ? texts.join(' ')
    : `--escaped -- ${texts.map((text) => `'${text.replaceAll("'", '\\x27')}'`).join(' ')}`;
