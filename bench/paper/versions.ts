/** How many versions a read returns (§ 6.3), on real nodes in the simulator with fixed seeds. */
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { hexOf, keyOfText, putId } from '../../src/core/base/ids.ts';
import { World } from '../../src/sim/world/world.ts';
import type { PutRequest } from '../../src/wire/client-messages.ts';
import { figure } from '../support/markdown.ts';
import type { Section } from '../support/page.ts';
import { exponential, seeded } from '../support/random.ts';

const WRITERS = [1, 2, 4, 8, 16, 32];
const MEAN_PAUSE_MS = 50;
const READS = 2000;
const COLUMNS = ['1 version', '2 versions', '3 versions', '4 versions', 'more'];
/** The paper's percentages of reads, in the order of `COLUMNS`. */
const PAPER = ['99.94', '0.00057', '0.00047', '0.00009', ''];

/** Returns how many versions each read saw, while writers read one key, write it and pause. */
export const versionsSeen = (writers: number, reads: number): readonly number[] => {
  const world = new World({ seed: writers, nodes: 3, digest: nodeDigest });
  for (const host of world.hosts) world.start(host);
  world.clock.advance(3000);
  const chance = seeded(writers);
  const common = { key: keyOfText('cart'), strict: false, timeoutMs: 1000 };
  const seen: number[] = [];
  let puts = 0;
  const update = (writer: number): void => {
    const host = world.hosts[writer % world.hosts.length]!;
    world.ask(host, { type: 'get', ...common }, (found) => {
      if (found.type !== 'value') throw new Error(`a get failed: ${JSON.stringify(found)}`);
      if (found.state === 'found') seen.push(found.values.length);
      const value = new Uint8Array(8);
      new DataView(value.buffer).setUint32(4, ++puts);
      const put: PutRequest = {
        type: 'put',
        ...common,
        value,
        contexts: [found.context],
        putId: putId(hexOf(value)),
        writtenAt: host.clock.wallMs(),
        attempt: 1,
      };
      world.ask(host, put, (done) => {
        if (done.type === 'failed') throw new Error(`a put failed: ${JSON.stringify(done)}`);
        world.clock.schedule(() => update(writer), MEAN_PAUSE_MS * exponential(chance));
      });
    });
  };
  for (let writer = 0; writer < writers; writer++) update(writer);
  while (seen.length < reads) world.clock.advance(100);
  return seen.slice(0, reads);
};

export const versions = (): Section => {
  const percents = WRITERS.map((writers) => {
    const columns = versionsSeen(writers, READS).map(
      (count) => Math.min(count, COLUMNS.length) - 1,
    );
    return COLUMNS.map((_, at) => (100 * columns.filter((column) => column === at).length) / READS);
  });
  const row = (writers: string, cells: readonly string[]): object => ({
    writers,
    ...Object.fromEntries(COLUMNS.map((column, at) => [column, cells[at]])),
  });
  const rows = WRITERS.map((writers, index) => row(String(writers), percents[index]!.map(figure)));
  const lines = COLUMNS.map((name, at) => ({
    name,
    points: WRITERS.map((writers, index) => [writers, percents[index]![at]!] as const),
  }));
  const title = 'Reads by the number of versions that they saw, %';
  return {
    title: 'Section 6.3: divergent versions',
    text:
      "The paper counts a day's reads of shopping carts, and blames divergence on concurrent writers. " +
      'Its shares add up to 99.941 %.\n\n' +
      'Here three simulated nodes run without faults. Each writer reads the same key, writes it with that ' +
      `context, and pauses for ${MEAN_PAUSE_MS} ms on average. Each row counts ${figure(READS)} reads.`,
    plots: [{ title, x: 'writers of one key', y: '% of reads', scaleX: 'log', lines }],
    tables: [{ title, rows: [row('the paper', PAPER), ...rows] }],
  };
};
