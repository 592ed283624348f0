/** `coterie watch`: a key, a row or a group, and then its changes. */
import { once } from 'node:events';
import type { Command } from 'commander';
import type { Client, GetOptions, Values } from '../../client/index.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { integer, usage } from '../shared/exit.ts';
import {
  checkHasGroups,
  keyFrom,
  keyOrRowFrom,
  sortText,
  withKeyOrRow,
} from '../shared/key-input.ts';
import { note, print } from '../shared/terminal.ts';
import { collectionAsLine, collectionOf, valueAsLine } from './content-text.ts';
import { valuesAsJson } from './data.ts';
import { boundsFrom, rowAsJson, withBounds } from './range.ts';
import type { BoundFlags } from './range.ts';
import { onStopSignals } from '../shared/signals.ts';

type WatchFlags = ConnectionFlags &
  BoundFlags & {
    readonly group?: boolean;
    readonly r?: number;
    readonly strict?: boolean;
    readonly degraded?: boolean;
  };

/** One line of output in both forms, and whether what it shows is degraded. */
type Line = { readonly json: object; readonly text: string; readonly degraded?: boolean };

const RESET = '(reset)';

export const addWatchCommand = (program: Command): void => {
  const examples = ['watch cart:alice', 'watch room:7 --sort alice', 'watch room:7 --group --json'];
  const command = withKeyOrRow(program.command('watch'))
    .argument('<key>')
    .option('--group', 'all rows of the group <key>, or those within --from, --to and --prefix');
  withConnection(withBounds(command), ...examples)
    .description('print the current state and each newer one, one per line, until interrupted')
    .option('--r <r>', 'read quorum of the initial read', integer)
    .option('--strict', "strict quorum: count only the key's owners, not fallback nodes")
    .option(
      '--no-degraded',
      'fail instead of starting from a single replica while the others are down',
    )
    .action((key: string, flags: WatchFlags) => {
      checkFlags(flags);
      if (flags.group === true) checkHasGroups(flags);
      return withClient(flags, (client) => printLines(client, key, flags));
    });
};

const checkFlags = ({ group, sort, from, to, prefix }: WatchFlags): void => {
  if (group === true && sort !== undefined) throw usage('give --group or --sort, not both');
  if (group !== true && (from ?? to ?? prefix) !== undefined) {
    throw usage('--from, --to and --prefix choose rows of a group: add --group');
  }
};

const printLines = async (client: Client, key: string, flags: WatchFlags): Promise<void> => {
  const stop = new AbortController();
  onStopSignals(() => stop.abort());
  const { signal } = stop;
  const options = { r: flags.r, strict: flags.strict, degraded: flags.degraded, signal };
  const linesOf = flags.group === true ? linesOfGroup : linesOfKey;
  let wasDegraded = false;
  let isInterrupted = false;
  client.on((event) => {
    if (event.type !== 'retrying' || isInterrupted) return;
    isInterrupted = true;
    note(`${event.code}: trying again`);
  });
  for await (const { json, text, degraded } of linesOf(client, key, flags, options)) {
    isInterrupted = false;
    if (degraded === true && !wasDegraded) {
      note('degraded: too few owners are reachable, so newer writes may be missing');
    }
    wasDegraded = degraded ?? wasDegraded;
    if (flags.json === true) print(json);
    else process.stdout.write(`${text}\n`);
    // While the reader is slow, changes collapse at the node and do not pile up here.
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
  }
};

async function* linesOfKey(
  client: Client,
  key: string,
  flags: WatchFlags,
  options: GetOptions,
): AsyncGenerator<Line> {
  for await (const state of client.watch(keyOrRowFrom(key, flags), options)) {
    const json = { ...valuesAsJson(state), reset: state.reset || undefined };
    yield {
      json,
      text: (state.reset ? `${RESET}\n` : '') + textOf(state),
      degraded: state.degraded,
    };
  }
}

async function* linesOfGroup(
  client: Client,
  group: string,
  flags: WatchFlags,
  options: GetOptions,
): AsyncGenerator<Line> {
  const changes = client.watchGroup(keyFrom(group, flags), { ...boundsFrom(flags), ...options });
  for await (const change of changes) {
    if (change.reset) yield { json: change, text: RESET };
    else if (change.caughtUp)
      yield { json: change, text: '(caught up)', degraded: change.degraded === true };
    else {
      const text = `${sortText(change.sort, flags)}\t${textOf(change)}`;
      yield { json: rowAsJson(change, flags), text, degraded: change.degraded };
    }
  }
}

/** The siblings, escaped and separated by tabs. */
const textOf = (read: Values): string => {
  const collection = collectionOf(read);
  if (collection !== undefined) return collectionAsLine(collection);
  return read.state === 'found' ? read.values.map(valueAsLine).join('\t') : `(${read.state})`;
};
