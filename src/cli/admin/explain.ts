/** `coterie hints`, `top-keys` and `explain`: why a node is busy, and why a key is as it is. */
import { ageText } from '../../core/base/age-text.ts';
import type { Command } from 'commander';
import type { KeyItem } from '../../client/calls/inputs.ts';
import type { Client } from '../../client/index.ts';
import { plainOutcome } from '../../inspector/data/words.ts';
import type { Explained, HintsShown, TopKeys } from '../../node/clients/admin/operator-commands.ts';
import { integer } from '../shared/exit.ts';
import { expiryText } from '../shared/expiry-text.ts';
import { keyItemFrom, withKeyOrRow } from '../shared/key-input.ts';
import type { KeyFlags } from '../shared/key-input.ts';
import {
  answered,
  ask,
  askEveryNode,
  fromNodes,
  nothing,
  refuseSilence,
  showing,
  shows,
  silence,
} from './operator.ts';
import type { OfNode, OperatorFlags } from './operator.ts';
import { acceptorTexts } from './strong-text.ts';
import { byName, tableText } from '../shared/table.ts';

/** Requests shown, over all nodes. */
const REQUESTS_MAX = 10;

export const addExplainCommands = (program: Command): void => {
  shows(program.command('hints'), 'hints --every-node --watch')
    .description('show the hinted handoff backlog: writes stored for nodes that missed them')
    .option('--every-node', 'ask all nodes, not only the node at --url')
    .action((flags: OperatorFlags) =>
      showing(
        flags,
        (client) => fromNodes<HintsShown>(client, flags, 'hints.show'),
        (nodes) => hintsText(nodes) ?? nothing('no hints', nodes, flags),
      ),
    );
  shows(program.command('top-keys'), 'top-keys --many 20 --watch')
    .description(
      'show the hot keys and groups of the last one or two minutes, estimated by sampling',
    )
    .option('--many <count>', 'number of keys to show, up to 100', integer, 10)
    .option('--every-node', 'ask all nodes, not only the node at --url')
    .action((flags: OperatorFlags & { readonly many: number }) =>
      showing(
        flags,
        (client) => fromNodes<TopKeys>(client, flags, 'keys.top', { many: flags.many }),
        (nodes) => topText(nodes) ?? nothing('no hot keys', nodes, flags),
      ),
    );
  shows(withKeyOrRow(program.command('explain')).argument('<key>'), 'explain cart:alice')
    .description(
      'show the replicas of a key, their versions and its recent requests, but not its value',
    )
    .action((key: string, flags: OperatorFlags & KeyFlags) => {
      const args = { key: keyItemFrom(key, flags) };
      return showing(flags, (client) => explain(client, flags, args), explainText);
    });
};

const explain = async (
  client: Client,
  flags: OperatorFlags,
  args: { readonly key: KeyItem },
): Promise<readonly OfNode<Explained>[]> => {
  const { strong } = await client.status();
  const nodes = await askEveryNode(client, flags, async (from) => ({
    ...(await ask<Explained>(from, 'key.explain', args)),
    ...(strong.length > 0 && (await ask<object>(from, 'strong.explain', args))),
  }));
  if (answered(nodes).length === 0) refuseSilence(nodes);
  return nodes;
};

const hintsText = (nodes: readonly OfNode<HintsShown>[]): string | undefined => {
  const rows = answered(nodes).flatMap(({ node, targets }) =>
    targets.map(({ target, health, count, oldestMs }) => [
      node,
      target,
      health,
      String(count),
      ageText(oldestMs),
    ]),
  );
  if (rows.length === 0) return undefined;
  return (
    tableText(['KEPT BY', 'FOR', 'HEALTH', 'HINTS', 'OLDEST'], byName(rows, 2)) + silence(nodes)
  );
};

const topText = (nodes: readonly OfNode<TopKeys>[]): string | undefined => {
  const rows = answered(nodes).flatMap(({ node, asked, sampledOf, keys }) =>
    keys.map(({ key, count, group }) => {
      const about = count * sampledOf;
      return [
        node,
        group === true ? `group "${key}"` : key,
        `~${Math.round(about)}`,
        `${Math.round((100 * about) / asked)} %`,
      ];
    }),
  );
  if (rows.length === 0) return undefined;
  return tableText(['NODE', 'KEY', 'REQUESTS', 'SHARE'], byName(rows)) + silence(nodes);
};

const explainText = (nodes: readonly OfNode<Explained>[]): string => {
  const found = answered(nodes);
  const [one] = found;
  if (one === undefined) return silence(nodes);
  // Each node tells of its own site, so the first answer from a site stands for it.
  const bySite = found.filter(
    ({ site }, at) => found.findIndex((each) => each.site === site) === at,
  );
  const owners = bySite.flatMap(({ preference }) =>
    preference.flatMap(({ node, role }) => (role === 'owner' ? [node] : [])),
  );
  const hasSites = bySite.some(({ site }) => site !== undefined);
  const hashes = new Set(found.filter(({ node }) => owners.includes(node)).map(({ hash }) => hash));
  const rows = found.map(({ node, site = '-', complete, record, hintsFor, hash }) => [
    ...(hasSites ? [site] : []),
    node,
    owners.includes(node) ? (complete ? 'owner' : 'owner, rebuilding') : '-',
    record === null ? 'nothing' : hash,
    record === null ? '-' : siblingsText(record.siblings),
    String(record === null ? 0 : writersIn(record)),
    hintsFor.join(' ') || '-',
  ]);
  return [
    `${one.key}: partition ${one.partition}, position ${one.position}`,
    ...acceptorTexts(found),
    ...bySite.flatMap(orderTexts),
    tableText(
      [
        ...(hasSites ? ['SITE'] : []),
        'NODE',
        'ROLE',
        'CHECKSUM',
        'SIBLINGS',
        'WRITERS',
        'HINTS FOR',
      ],
      byName(rows, hasSites ? 2 : 1),
    ).trimEnd(),
    hashes.size === 0
      ? 'no owner answered'
      : `the owners that answered ${hashes.size > 1 ? 'hold different data' : 'hold the same data'}`,
    ...vectorTexts(found),
    requestsText(found) + silence(nodes),
  ].join('\n');
};

/** A typed key keeps all its writers. Those of a plain key are in its version vector. */
const writersIn = ({ siblings, vector }: NonNullable<Explained['record']>): number =>
  Math.max(0, ...siblings.map(({ writers = 0 }) => writers)) || vector.length;

/** Whom a request would ask in the site of the answering node. */
const orderTexts = ({ site, preference, newcomers }: Explained): readonly string[] => {
  const order = preference.map(({ node, role, health }) => {
    const marks = [role === 'fallback' ? 'fallback' : '', health === 'healthy' ? '' : health];
    const said = marks.filter((mark) => mark !== '').join(', ');
    return said === '' ? node : `${node} (${said})`;
  });
  const where = site === undefined ? '' : `site ${site}: `;
  return [
    `${where}asked in this order: ${order.join(', ')}`,
    ...(newcomers.length === 0 ? [] : [`${where}being transferred to ${newcomers.join(', ')}`]),
  ];
};

/** One line if all nodes that hold something hold the same; none if nobody holds anything. */
const vectorTexts = (found: readonly Explained[]): readonly string[] => {
  const texts = found.flatMap(({ node, record }) =>
    record === null ? [] : [{ node, text: record.vector.map(dotText).join(' ') }],
  );
  if (new Set(texts.map(({ text }) => text)).size === 1)
    return [`version vector: ${texts[0]!.text}`];
  return texts.map(({ node, text }) => `version vector on ${node}: ${text}`);
};

/** The last requests over all nodes. */
const requestsText = (found: readonly Explained[]): string => {
  const deaf = found.flatMap(({ node, requests }) => (requests === null ? [node] : []));
  const rows = found
    .flatMap(({ requests }) => requests ?? [])
    .sort((a, b) => b.bornAtMs - a.bornAtMs)
    .slice(0, REQUESTS_MAX)
    .map(({ cause, machine, bornAtMs, replyMs, outcome, why }) => [
      new Date(bornAtMs).toISOString(),
      cause,
      machine,
      plainOutcome(outcome),
      replyMs === undefined ? '-' : `${replyMs.toFixed(1)} ms`,
      why,
    ]);
  const note =
    deaf.length === 0
      ? ''
      : `requests are not recorded on ${deaf.join(', ')}. To record them, start each node with --admin.\n`;
  if (rows.length === 0)
    return deaf.length === found.length
      ? note
      : `no slow, failed or sampled request was recorded for this key\n${note}`;
  return (
    tableText(['LAST REQUESTS', 'STORY', 'OPERATION', 'OUTCOME', 'LATENCY', 'WHY RECORDED'], rows) +
    note
  );
};

const siblingsText = (siblings: NonNullable<Explained['record']>['siblings']): string =>
  siblings
    .map(({ actor, n, kind, bytes, typed, expiresAt }) => {
      const what = typed === undefined ? `${bytes} B` : `${typed} (${bytes} B with metadata)`;
      // A deleted typed key has the expiry 0.
      const expiry = expiresAt ? ` (${expiryText(expiresAt)})` : '';
      return `${kind === 'value' ? what : kind}, version ${dotText({ actor, n })}${expiry}`;
    })
    .join(', ');

const dotText = ({ actor, n }: { readonly actor: string; readonly n: number }): string =>
  `${actor.slice(0, 6)}…${actor.slice(-2)}:${n}`;
