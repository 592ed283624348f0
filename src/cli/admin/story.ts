/** `coterie story`: what happened to one request, by the name it has in the log. */
import type { Command } from 'commander';
import type { InspectionRecord, StorySummary } from '../../inspector/data/records.ts';
import { keysText, plainOutcome } from '../../inspector/data/words.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';
import { answered, ask, askEveryNode, refuseSilence } from './operator.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { tableText } from '../shared/table.ts';
import { print, printable } from '../shared/terminal.ts';
import { stepText } from './story-text.ts';

export const addStoryCommand = (program: Command): void => {
  withConnection(program.command('story').argument('[name]'), 'story n1.4503599627370497')
    .description(
      'show the trace of a request that was slow, failed or found siblings; without an argument, list such requests',
    )
    .action((name: string | undefined, flags: ConnectionFlags) =>
      name === undefined ? list(flags) : show(name, flags),
    );
};

type Stories = {
  readonly node: string;
  readonly kept: boolean;
  readonly stories: readonly StorySummary[];
};

const list = (flags: ConnectionFlags): Promise<void> =>
  withClient(flags, async (client) => {
    const { node, kept, stories } = await ask<Stories>(client, 'story.list');
    if (!kept) {
      const why = 'its inspector is off. Restart the node with --admin host:port';
      throw new CommandFailure(`${node} records no requests, because ${why}`, EXIT.notFound);
    }
    if (flags.json === true) return print(stories);
    const rows = stories.map(
      ({ cause, machine, command = machine, key, keys, outcome, why, replyMs }) => [
        cause,
        command,
        keysText(key, keys),
        plainOutcome(outcome),
        why,
        replyMs === undefined ? 'no reply' : `${replyMs.toFixed(1)} ms`,
      ],
    );
    process.stdout.write(
      tableText(['STORY', 'OPERATION', 'KEY', 'OUTCOME', 'WHY RECORDED', 'LATENCY'], rows),
    );
  });

const show = (name: string, flags: ConnectionFlags): Promise<void> =>
  withClient(flags, async (client) => {
    // The node in the name keeps it, which may not be the one of --url.
    const answers = await askEveryNode(client, flags, (own) =>
      ask<{ readonly records?: readonly InspectionRecord[] }>(own, 'story.show', { story: name }),
    );
    const records = answered(answers).flatMap((each) => each.records ?? []);
    if (records.length === 0) {
      refuseSilence(answers);
      throw new CommandFailure(
        `no node has a trace of the request ${name}. A node keeps only its last few hundred traces, and only if it runs with --admin.`,
        EXIT.notFound,
      );
    }
    if (flags.json === true) return print(records);
    const begunMs = records[0]!.atMs;
    for (const record of records) {
      const { atMs, node } = record;
      process.stdout.write(
        `${(atMs - begunMs).toFixed(1).padStart(8)} ms  ${node}  ${printable(stepText(record))}\n`,
      );
    }
  });
