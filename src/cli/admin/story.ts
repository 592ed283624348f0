/** `coterie story`: what happened to one request, by the name it has in the log. */
import type { Command } from 'commander';
import type { InspectionRecord, StorySummary } from '../../inspector/data/records.ts';
import { print, withClient, withConnection } from '../data/data.ts';
import type { ConnectionFlags } from '../data/data.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';
import { answered, ask, askEveryNode, refuseSilence } from './operator.ts';
import { tableText } from '../shared/table.ts';
import { printable } from '../shared/terminal.ts';

export const addStoryCommand = (program: Command): void => {
  withConnection(program.command('story').argument('[name]'), 'story n1.4503599627370497')
    .description(
      'what happened, step by step, to a request that was slow, failed or met siblings; without a name, lists them',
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
      const why = 'it runs without an inspector: start it with --admin host:port';
      throw new CommandFailure(`${node} keeps no stories, for ${why}`, EXIT.notFound);
    }
    if (flags.json === true) return print(stories);
    const rows = stories.map(({ cause, machine, key, outcome, why, replyMs }) => [
      cause,
      machine,
      key,
      outcome,
      why,
      replyMs === undefined ? 'never' : `${replyMs.toFixed(1)} ms`,
    ]);
    process.stdout.write(
      tableText(['STORY', 'REQUEST', 'KEY', 'OUTCOME', 'KEPT AS', 'ANSWERED'], rows),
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
        `no node has a story ${name}: each keeps its last few hundred, while its inspector is on`,
        EXIT.notFound,
      );
    }
    if (flags.json === true) return print(records);
    const begunMs = records[0]!.atMs;
    for (const { atMs, node, type, what, state, peer, facts } of records) {
      const details = Object.entries(facts ?? {}).map(
        ([fact, value]) => `${fact}=${String(value)}`,
      );
      const words = [type, what, state ?? '', peer ?? '', ...details].filter((word) => word !== '');
      process.stdout.write(
        `${(atMs - begunMs).toFixed(1).padStart(8)} ms  ${node}  ${printable(words.join(' '))}\n`,
      );
    }
  });
