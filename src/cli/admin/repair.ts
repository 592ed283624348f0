/** `coterie repair`: repairs one node against its co-owners now, or shows the state of repairs. */
import { ageText } from '../../core/base/age-text.ts';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { Client } from '../../client/index.ts';
import { counted } from '../../core/base/counted.ts';
import type { ExchangeProgress } from '../../node/repair/anti-entropy/exchange-desk.ts';
import type { RepairOfPeer, RepairProgress } from '../../node/repair/anti-entropy/repair-run.ts';
import type { RepairStatus } from '../../node/repair/anti-entropy/repair-commands.ts';
import { ambiguityIn, parseCount, parseDuration } from '../../core/input/quantities.ts';
import { CommandFailure, EXIT, integer, usage } from '../shared/exit.ts';
import { ask, showing, shows } from './operator.ts';
import type { OperatorFlags } from './operator.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import { byName, tableText } from '../shared/table.ts';
import { print } from '../shared/terminal.ts';

type RepairFlags = OperatorFlags & {
  readonly partition?: number;
  readonly since?: string;
};

const LOOK_MS = 500;
const SCRUB_LOOK_MS = 1000;

export const addRepairCommand = (program: Command): void => {
  const repair = withConnection(program.command('repair'), 'repair --url ws://127.0.0.1:7400')
    .description(
      "run anti-entropy now: compare a node's data with the other replicas, and repair differences",
    )
    .option('--partition <p>', 'only this partition', integer)
    .option(
      '--since <duration>',
      'skip peers that were found in sync within this time: 30s, 10m, 2h',
    )
    .action((flags: RepairFlags) => {
      const { partition, since } = flags;
      const range = {
        ...(partition === undefined ? {} : { partition }),
        ...(since === undefined ? {} : { sinceMs: durationMs(since) }),
      };
      return withClient(flags, (client) => run(client, range, flags));
    });

  shows(repair.command('status'), 'repair status --watch')
    .description('show what background repair has found and fixed since the node started')
    // The connection may be named before or after `status`.
    .action((_: RepairFlags, command: Command) =>
      showing(command.optsWithGlobals(), repairOf, tableOf),
    );

  withConnection(repair.command('scrub'), 'repair scrub --url ws://127.0.0.1:7400')
    .description('check every record on the node now, and restore damaged ones from other replicas')
    .action((_: RepairFlags, command: Command) => {
      const flags: RepairFlags = command.optsWithGlobals();
      return withClient(flags, (client) => scrub(client, flags));
    });
};

/** Starts a scrub and shows its progress until the round is over. */
const scrub = async (client: Client, { json }: RepairFlags): Promise<void> => {
  const begun = await ask<RepairStatus>(client, 'repair.scrub');
  let now = begun;
  for (;;) {
    if (json !== true) process.stdout.write(`${scrubOf(now)}\n`);
    if (now.scrub.state === 'resting') break;
    await sleep(SCRUB_LOOK_MS);
    now = await repairOf(client);
    if (now.node !== begun.node || now.scrub.rounds < begun.scrub.rounds) {
      throw new CommandFailure(
        `${begun.node} restarted during the scrub. Run the command again.`,
        EXIT.unknown,
      );
    }
  }
  if (json === true) print(now.scrub);
};

const run = async (
  client: Client,
  range: Readonly<Record<string, number>>,
  flags: RepairFlags,
): Promise<void> => {
  const { json } = flags;
  const begun = await ask<RepairStatus>(client, 'repair.start', range);
  if (json !== true && begun.site !== undefined) process.stdout.write(`${withinText(begun)}\n`);
  let shown = '';
  let now = begun;
  for (;;) {
    const text = stepOf(now);
    if (json !== true && text !== shown) process.stdout.write(`${text}\n`);
    shown = text;
    if (now.run?.state === 'done') break;
    await sleep(LOOK_MS);
    now = await repairOf(client);
    if (now.node !== begun.node || now.run?.run !== begun.run?.run) {
      throw new CommandFailure(
        `${begun.node} lost track of this repair, because the node restarted or another repair began. Run the command again.`,
        EXIT.unknown,
      );
    }
  }
  const { peers = [] } = now.run;
  if (json === true) print(now.run);
  const left = peers.filter(({ state }) => state !== 'equal').map(({ peer }) => peer);
  if (left.length > 0) {
    throw new CommandFailure(
      `the repair could not finish comparing with ${left.join(', ')}. Check \`coterie status\`, and run the repair again.`,
      EXIT.refused,
    );
  }
};

const withinText = ({ node, site }: RepairStatus): string =>
  `${node} is compared only with the replicas in the site ${site}. Sites catch up with each other automatically.`;

const repairOf = (client: Client): Promise<RepairStatus> => ask(client, 'repair.status');

/** One line of progress: what is done, and what is under way. */
const stepOf = ({ run: repair, underWay }: RepairStatus): string => {
  if (repair === undefined) return '';
  const open = repair.peers.some((each) => each.peer === underWay?.peer && isOpen(each));
  return progressOf(repair) + (open ? ` (${underWayOf(underWay!)})` : '');
};

const isOpen = ({ state }: RepairOfPeer): boolean =>
  state === 'waiting' || state === 'looking again';

const progressOf = ({ peers, partition }: RepairProgress): string => {
  const what = partition === undefined ? '' : `partition ${partition}: `;
  const each = peers.map(
    ({ peer, state, pulled, pushed }) =>
      `${peer} ${state === 'looking again' ? 'rechecking' : state}, ${pulled} received, ${pushed} sent`,
  );
  return what + (each.join(' · ') || 'there is no other replica to compare with');
};

const underWayOf = ({ peer, differing, left }: ExchangeProgress): string =>
  `${peer}: ${differing - left} of ${differing} differing partitions done`;

const tableOf = (now: RepairStatus): string => {
  const { node, incomplete, damaged, peers, underWay, readRepairs, run: newest } = now;
  const head = ['PEER', 'COMPARISONS', 'ABORTED', 'LAST EQUAL', 'TO RECHECK', 'RECEIVED', 'SENT'];
  const rows = peers.map((report) => [
    report.peer,
    String(report.exchanges),
    String(report.abandoned),
    report.equalSinceMs === undefined ? 'never' : `${ageText(report.equalSinceMs)} ago`,
    String(report.pending),
    String(report.pulled),
    String(report.pushed),
  ]);
  return [
    `${node}: ${counted(incomplete, 'partition')} being rebuilt, ${counted(damaged, 'damaged record')} found`,
    ...(now.site === undefined ? [] : [withinText(now)]),
    tableText(head, byName(rows)).trimEnd(),
    ...(underWay === undefined ? [] : [`comparing with ${underWayOf(underWay)}`]),
    ...(newest === undefined
      ? []
      : [`repair ${newest.run} ${newest.state}: ${progressOf(newest)}`]),
    `read repair: ${counted(readRepairs.sent, 'record')} updated, ${readRepairs.skipped} left to background repair`,
    scrubOf(now),
    '',
  ].join('\n');
};

const scrubOf = ({ scrub: now }: RepairStatus): string => {
  const { state, left, rounds, rows, damaged, misplaced, miscounted, roundEndedMs } = now;
  const { logged, hints } = now;
  const problems = [
    [damaged, 'damaged record'],
    [misplaced, 'misplaced record'],
    [miscounted, 'wrong key range checksum'],
    [logged, 'damaged write log row'],
    [hints, 'damaged hint'],
  ] as const;
  const found = problems.flatMap(([count, what]) => (count > 0 ? [counted(count, what)] : []));
  const ended = roundEndedMs === undefined ? '' : `, the last ${ageText(roundEndedMs)} ago`;
  return (
    `scrub ${state === 'checking' ? `running, ${counted(left, 'partition')} left` : 'idle'}: ${rounds} completed${ended}; ` +
    `${counted(rows, 'record')} checked, ${found.join(', ') || 'no damage'} found`
  );
};

/** A bare number is refused: in ms it would skip nothing, and nobody would notice. */
const durationMs = (text: string): number => {
  const ms = parseCount(text) === undefined ? parseDuration(text) : undefined;
  if (ms !== undefined) return ms;
  throw usage(
    `--since must be a duration such as 30s, 10m, 2h or 1d, found ${text}${ambiguityIn(text, 'ms')}`,
  );
};
