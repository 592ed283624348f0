/**
 * § 6.3: how many versions a read returns, against the number of clients that write one key at the
 * same time. In the simulator: real nodes, virtual time, so the numbers are the same everywhere.
 */
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { hexOf, keyOfText, putId } from '../../src/core/base/ids.ts';
import { World } from '../../src/sim/world/world.ts';
import type { PutRequest } from '../../src/wire/client-messages.ts';
import type { Section } from '../support/page.ts';
import { rounded } from '../support/numbers.ts';
import { exponential, seeded } from '../support/random.ts';

/** The paper's shares of requests, by how many versions they saw. */
const PAPER = { 1: 0.9994, 2: 0.0000057, 3: 0.0000047, 4: 0.0000009 } as const;
const WRITERS = [1, 2, 4, 8, 16, 32] as const;
/** The mean pause of a shopper between two changes of a cart, ms. */
const THINK_MS = 50;
const READS = 2000;

export type VersionsRow = {
  readonly writers: number;
  readonly reads: number;
  /** Share of reads by how many versions they saw: 1, 2, 3, 4, more. */
  readonly shares: readonly number[];
  readonly mean: number;
  readonly most: number;
};

export const versions = (): readonly VersionsRow[] => WRITERS.map(versionsOf);

/** Each writer: read, think, write what was read and merged back, again and again. */
const versionsOf = (writers: number): VersionsRow => {
  const world = new World({ seed: writers, nodes: 3, digest: nodeDigest });
  for (const host of world.hosts) world.start(host);
  world.clock.advance(3000);
  const chance = seeded(writers);
  const key = keyOfText('cart');
  const counts: number[] = [];
  let puts = 0;
  const shop = (writer: number): void => {
    if (counts.length >= READS) return;
    const host = world.hosts[writer % world.hosts.length]!;
    const again = (): void =>
      void world.clock.schedule(() => shop(writer), THINK_MS * exponential(chance));
    world.ask(host, { type: 'get', key, strict: false, timeoutMs: 1000 }, (found) => {
      if (found.type !== 'value') return again();
      if (found.state === 'found') counts.push(found.values.length);
      const id = new Uint8Array(8);
      new DataView(id.buffer).setUint32(4, ++puts);
      const put: PutRequest = {
        type: 'put',
        ...{ key, value: id, contexts: [found.context], putId: putId(hexOf(id)) },
        ...{ writtenAt: host.clock.wallMs(), attempt: 1, mode: 'causal', strict: false },
        timeoutMs: 1000,
      };
      world.ask(host, put, again);
    });
  };
  for (let writer = 0; writer < writers; writer++) shop(writer);
  while (counts.length < READS) world.clock.advance(100);
  const shareOf = (wanted: (count: number) => boolean): number =>
    counts.filter(wanted).length / counts.length;
  return {
    ...{ writers, reads: counts.length },
    shares: [...[1, 2, 3, 4].map((n) => shareOf((count) => count === n)), shareOf((c) => c > 4)],
    mean: counts.reduce((sum, count) => sum + count, 0) / counts.length,
    most: Math.max(...counts),
  };
};

export const versionsSection = (rows: readonly VersionsRow[]): Section => ({
  title: '§ 6.3: divergent versions against concurrent writers',
  text:
    'The paper counted what shopping-cart reads saw in a day: 99.94 % one version, 0.00057 % two, 0.00047 % three, ' +
    '0.00009 % four, and found that concurrent writers (robots), not failures, make them. Its shares add up to 99.9411 %: ' +
    'where the other 0.0589 % belong it does not say; were they divergent, they would be fifty times those it lists.\n\n' +
    `Ours: real nodes in the simulator, N = 3, R = W = 2, no failures; each writer reads one key, writes it back with the ` +
    `context, and pauses ${THINK_MS} ms on average. One writer never makes a sibling; the number of siblings grows with the ` +
    'writers whose read and write overlap, and each write that has seen them ends them.',
  plots: [
    {
      title: 'Versions a read returns',
      x: 'concurrent writers of one key',
      y: 'versions',
      scaleX: 'log',
      fromY: 0,
      lines: [
        { name: 'mean', points: rows.map(({ writers, mean }) => [writers, mean] as const) },
        { name: 'most', points: rows.map(({ writers, most }) => [writers, most] as const) },
      ],
    },
  ],
  tables: [
    {
      title: 'Share of reads by versions seen',
      rows: [
        { writers: 'paper', 1: PAPER[1], 2: PAPER[2], 3: PAPER[3], 4: PAPER[4] },
        ...rows.map(({ writers, shares, mean, most }) => ({
          writers,
          ...Object.fromEntries([1, 2, 3, 4].map((n, i) => [n, rounded(shares[i]!, 4)])),
          'more than 4': rounded(shares[4]!, 4),
          mean: rounded(mean, 2),
          most,
        })),
      ],
    },
  ],
});
