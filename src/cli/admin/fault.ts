/** `coterie fault`: breaks a node on purpose and mends it, in clusters that allow it. */
import type { Command } from 'commander';
import { parseDuration } from '../../core/input/quantities.ts';
import type { FaultsView } from '../../inspector/data/records.ts';
import { usage } from '../shared/exit.ts';
import { ask, showing, shows } from './operator.ts';
import type { OperatorFlags } from './operator.ts';
import { withConnection } from '../shared/connection.ts';
import { tableText } from '../shared/table.ts';

type Shown = FaultsView & { readonly node: string };

/** Each fault as typed, and as the node gets it. */
const FAULTS: readonly {
  readonly name: string;
  readonly argument: string;
  readonly does: string;
  readonly example: string;
  readonly faultOf: (argument: string) => Readonly<Record<string, string | number>>;
}[] = [
  {
    name: 'cut',
    argument: '<peer>',
    does: 'create a network partition between the node and a peer, in both directions',
    example: 'fault cut n3',
    faultOf: (peer) => ({ type: 'cut', peer }),
  },
  {
    name: 'heal',
    argument: '<peer>',
    does: 'heal the network partition between the node and a peer',
    example: 'fault heal n3',
    faultOf: (peer) => ({ type: 'heal', peer }),
  },
  {
    name: 'cut-site',
    argument: '<site>',
    does: 'isolate a site of `coterie cluster` with a network partition',
    example: 'fault cut-site us',
    faultOf: (site) => ({ type: 'cut-site', site }),
  },
  {
    name: 'heal-site',
    argument: '<site>',
    does: 'heal the network partition that isolates a site',
    example: 'fault heal-site us',
    faultOf: (site) => ({ type: 'heal-site', site }),
  },
  {
    name: 'slow-disk',
    argument: '<ms>',
    does: 'add this latency to every commit of the node; 0 clears the fault',
    example: 'fault slow-disk 200',
    faultOf: (ms) => ({ type: 'slow-disk', delayMs: number(ms) }),
  },
  {
    name: 'skew',
    argument: '<ms>',
    does: "skew the node's clock by this offset; 0 clears the fault",
    example: 'fault skew 60000',
    faultOf: (ms) => ({ type: 'skew', skewMs: number(ms) }),
  },
  ...(
    [
      ['kill', 'send SIGKILL to a node of `coterie cluster`'],
      ['pause', 'send SIGSTOP to a node'],
      ['resume', 'send SIGCONT to a node'],
      ['restart', 'kill a node and restart it with its data'],
      ['wipe', 'kill a node, erase its data and restart it'],
    ] as const
  ).map(([name, does]) => ({
    name,
    does,
    argument: '<node>',
    example: `fault ${name} n3`,
    faultOf: (node: string) => ({ type: name, node }),
  })),
];

export const addFaultCommand = (program: Command): void => {
  const fault = program
    .command('fault')
    .description('inject a fault into a node that was started with --allow-faults');
  shows(fault.command('show'), 'fault show')
    .description('show the active faults')
    .action((flags: OperatorFlags) =>
      showing(flags, (client) => ask<Shown>(client, 'fault.show'), textOf),
    );
  for (const { name, argument, does, example, faultOf } of FAULTS) {
    withConnection(fault.command(name).argument(argument), example)
      .description(does)
      .action((said: string, flags: OperatorFlags) => {
        const args = { fault: faultOf(said) };
        return showing(
          flags,
          (client) => ask<Shown>(client, 'fault.apply', args),
          (shown) =>
            shown.node === said
              ? `${said} answered before the fault took effect. To check the result, ask another node.\n`
              : textOf(shown),
        );
      });
  }
};

const number = (text: string): number => {
  const sign = text.startsWith('-') ? -1 : 1;
  const value = sign * (parseDuration(text.replace(/^-/, '')) ?? sign * Number(text));
  if (text.trim() === '' || !Number.isFinite(value)) {
    throw usage(`expected a duration such as 2s, or a number of ms, found ${JSON.stringify(text)}`);
  }
  return value;
};

const textOf = ({ node, cutTo, cutSites = [], diskDelayMs, skewMs, processes }: Shown): string => {
  const broken = [
    ...cutTo.map((peer) => `cut from ${peer}`),
    ...cutSites.map((site) => `site ${site} is cut off`),
    ...(diskDelayMs === 0 ? [] : [`disk ${diskDelayMs} ms slower`]),
    ...(skewMs === 0 ? [] : [`clock off by ${skewMs} ms`]),
  ];
  const line = `${node}: ${broken.length === 0 ? 'no faults' : broken.join(', ')}\n`;
  if (processes.length === 0) return line;
  return (
    line +
    tableText(
      ['PROCESS', 'STATE'],
      processes.map(({ id, state }) => [id, state]),
    )
  );
};
