/** `coterie plan` and `coterie node`: what a membership change would do, and the change itself. */
import type { Command } from 'commander';
import type { Client } from '../../client/index.ts';
import type { ChangeResult } from '../../node/membership/membership-commands.ts';
import type { MembershipPlan } from '../../node/membership/membership-plan.ts';
import { print, withClient, withConnection } from '../data/data.ts';
import type { ConnectionFlags } from '../data/data.ts';
import { CommandFailure, EXIT, integer } from '../shared/exit.ts';
import { ask } from './operator.ts';
import { bytesText } from '../../core/base/bytes-text.ts';
import { byName, tableText } from '../shared/table.ts';

type ChangeFlags = ConnectionFlags & {
  readonly zone?: string;
  readonly weight?: number;
  readonly plan?: string;
  readonly yes?: boolean;
};

type Change = Readonly<Record<string, string | number>>;

/** Each change as a command. */
const CHANGES: readonly {
  readonly name: string;
  readonly args: string;
  readonly does: string;
  readonly example: string;
  readonly hasPlace?: true;
  readonly changeOf: (args: readonly string[], flags: ChangeFlags) => Change;
}[] = [
  {
    name: 'join',
    args: '<node>',
    does: 'add a running node to the cluster; it receives its share of the partitions',
    example: 'join n4 --zone rack2',
    hasPlace: true,
    changeOf: ([node = ''], { zone = 'default', weight = 1 }) => ({ node, zone, weight }),
  },
  {
    name: 'leave',
    args: '<node>',
    does: 'make a node hand over its data and leave; its id cannot be used again',
    example: 'leave n3',
    changeOf: ([node = '']) => ({ node }),
  },
  {
    name: 'remove',
    args: '<node>',
    does: 'remove a node that is permanently dead, without waiting for its data',
    example: 'remove n3',
    changeOf: ([node = '']) => ({ node }),
  },
  {
    name: 'replace',
    args: '<node> <by>',
    does: 'replace a dead node with a new one; no other partitions move',
    example: 'replace n3 n5',
    changeOf: ([node = '', by = '']) => ({ node, by }),
  },
  {
    name: 'set-weight',
    args: '<node> <weight>',
    does: 'set the share of data of a node: weight 2 stores twice as much as weight 1',
    example: 'set-weight n1 2',
    changeOf: ([node = '', weight]) => ({ node, weight: integer(weight ?? '') }),
  },
  {
    name: 'set-zone',
    args: '<node> <zone>',
    does: 'set the zone (failure domain) of a node; copies of a key are spread over zones',
    example: 'set-zone n1 rack1',
    changeOf: ([node = '', zone = '']) => ({ node, zone }),
  },
  {
    name: 'set-n',
    args: '<n>',
    does: 'set N, the number of copies of each key',
    example: 'set-n 3',
    changeOf: ([n]) => ({ n: integer(n ?? '') }),
  },
];

export const addMembershipCommands = (program: Command): void => {
  const plan = program
    .command('plan')
    .description('show what a membership change would move, with warnings');
  const node = program
    .command('node')
    .description('add, remove or change a node; needs --plan or --yes');
  for (const { name, args, does, example, hasPlace, changeOf } of CHANGES) {
    const add = (parent: Command, shown: string, act: typeof change): Command => {
      const command = withConnection(parent.command(`${name} ${args}`), shown).description(does);
      if (hasPlace === true) {
        command
          .option('--zone <zone>', 'zone (rack or other failure domain) of the node', 'default')
          .option('--weight <weight>', 'share of data, relative to other nodes', integer, 1);
      }
      return command.action(() => {
        const flags: ChangeFlags = command.optsWithGlobals();
        const wish = { type: name, ...changeOf(command.processedArgs as string[], flags) };
        return withClient(flags, (client) => act(client, wish, flags));
      });
    };
    add(plan, `plan ${example}`, showPlan);
    add(node, `node ${example} --yes`, change)
      .option('--plan <digest>', 'apply the plan with this digest, the last line of coterie plan')
      .option('--yes', 'apply the change without reviewing a plan');
  }
};

const planOf = (client: Client, change: Change): Promise<MembershipPlan> =>
  ask(client, 'membership.plan', change);

const showPlan = async (client: Client, wish: Change, { json }: ChangeFlags): Promise<void> => {
  const made = await planOf(client, wish);
  if (json === true) print(made);
  else process.stdout.write(textOf(made));
};

const change = async (client: Client, wish: Change, flags: ChangeFlags): Promise<void> => {
  const { plan: digest, yes, json } = flags;
  if (digest === undefined && yes !== true) {
    const made = await planOf(client, wish);
    if (json === true) print({ issued: false, plan: made });
    else process.stdout.write(textOf(made));
    throw new CommandFailure(
      `nothing was changed: to go ahead, add --plan ${made.digest}`,
      EXIT.refused,
    );
  }
  const result = await ask<ChangeResult>(client, 'membership.change', {
    ...wish,
    ...(digest === undefined ? {} : { digest }),
    ...(yes === undefined ? {} : { yes }),
  });
  if (json === true) print({ issued: !result.already, ...result });
  else if (result.already) process.stdout.write('nothing to change\n');
  else {
    const plan = result.plan!;
    const said = [sentenceOf(plan), ...warningsOf(plan), ...whatToFollow(plan)];
    process.stdout.write(`${said.join('\n')}\n`);
  }
};

/** A leaver hands over what it holds even if no partition gets another owner. */
const whatToFollow = ({ replicas, change }: MembershipPlan): readonly string[] => {
  if (replicas > 0) return ['follow the moves with coterie transfers --watch'];
  if (change.type !== 'leave') return [];
  return [`coterie transfers --watch ends when ${change.node} has handed over its data`];
};

const warningsOf = ({ warnings }: MembershipPlan): readonly string[] =>
  warnings.map((warning) => `warning: ${warning}`);

const sentenceOf = ({ moving, partitions, replicas, bytes }: MembershipPlan): string =>
  replicas === 0
    ? `none of the ${partitions} partitions is copied to another node`
    : `${moving} of ${partitions} partitions move, ${replicas} copies` +
      (bytes === undefined ? '' : `, about ${bytesText(bytes)}`);

const textOf = (plan: MembershipPlan): string => {
  const head = ['NODE', 'ZONE', 'WEIGHT', 'PARTITIONS', 'AFTER', 'GAINS', 'LOSES'];
  const rows = plan.nodes.map((each) => [
    each.node,
    each.zone,
    ...[each.weight, each.before, each.after, each.takes, each.gives].map(String),
  ]);
  return [
    sentenceOf(plan),
    tableText(head, byName(rows)).trimEnd(),
    ...warningsOf(plan),
    `plan ${plan.digest}`,
    '',
  ].join('\n');
};
