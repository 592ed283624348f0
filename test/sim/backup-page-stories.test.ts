/** The command's copy of a partition, against simulated nodes: it has every write (RULES C12). */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readRecordsFile } from '../../src/cli/backup/backup-files.ts';
import { copyPartition } from '../../src/cli/backup/partition-copy.ts';
import { recordFilesIn } from '../../src/cli/backup/records-writer.ts';
import { CoterieError } from '../../src/core/base/errors.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { rowKey } from '../../src/core/base/row-keys.ts';
import { LEAVES } from '../../src/core/merkle/merkle.ts';
import { decodeRecord } from '../../src/core/record/record-bytes.ts';
import { shownValues } from '../../src/core/record/record.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import { suite } from '../suite.ts';
import { NO_LOG, cluster, codeOf, until } from './cluster.ts';

const stories = suite('a backup by pages');
const dir = mkdtempSync(join(tmpdir(), 'coterie-pages-'));
stories.after(() => rmSync(dir, { recursive: true, force: true }));

const DAY_MS = 86_400_000;
/** Pages hold a few rows, and nothing but the backup notices what a copy lacks. */
const CONFIG = {
  streams: { ...DEFAULT_CONFIG.streams, pageBytes: 2000 },
  scrubIntervalMs: DAY_MS,
  exchangeIntervalMs: DAY_MS,
};

/** Three nodes with 30 keys and a group of 20 rows in partition 0, of which n1 is the primary. */
const filled = (config = {}, nodes = 3) => {
  const c = cluster(nodes, 1, { ...CONFIG, ...config }, 3, 1, NO_LOG);
  const { world } = c;
  const [group, spare, ...names] = Array.from({ length: 5000 }, (_, i) => keyOfText(`k${i}`))
    .filter((key) => world.partitionOf(key) === 0)
    .slice(0, 32);
  const rows = Array.from({ length: 20 }, (_, i) => rowKey(group, `row${i + 10}`));
  const expected = new Map();
  const write = (key, text, terms = { w: 3, dw: 3 }, at = 0, waitMs = 100) => {
    assert.equal(codeOf(c.put(at, text, { key, ...terms }, waitMs)), 'applied');
    expected.set(key, [...(expected.get(key) ?? []), text].sort());
  };
  for (const key of [...names, ...rows]) write(key, 'old');
  until(world, 'the first scrub', () => world.hosts[0].node.status().scrub.rounds > 0);
  world.clock.advance(15_000);

  const sent = new Map();
  /** `before(node, command, count)` runs ahead of each question, which it counts by node and name. */
  const backUp = async ({ before = () => {}, readsAll = false } = {}) => {
    const counts = new Map();
    const sourceOf = async (host) => {
      const admin = async (command, args = {}) => {
        const name = `${host.id} ${command}`;
        counts.set(name, (counts.get(name) ?? 0) + 1);
        before(host.id, command, counts.get(name));
        if (host.node === undefined) throw new CoterieError('UNREACHABLE', 'it is down');
        let reply;
        world.ask(host, { type: 'admin', command, args, timeoutMs: 3000 }, (it) => (reply = it));
        until(world, 'an answer', () => reply !== undefined, 3000, 1);
        if (reply.type === 'failed') throw new CoterieError(reply.code, reply.message);
        const { records = 0 } = reply.result;
        sent.set(host.id, (sent.get(host.id) ?? 0) + records);
        // The others must send every leaf for which the primary does not vouch.
        const unaccounted = readsAll && { unaccounted: [...Array(LEAVES).keys()] };
        return { ...reply.result, ...unaccounted, restMs: 0 };
      };
      return { client: { admin }, plan: await admin('backup.plan') };
    };
    const sources = await Promise.all(world.hosts.filter(({ node }) => node).map(sourceOf));
    sent.clear();
    const ports = { clock: new LifeClock(world.clock), files: recordFilesIn(dir) };
    const copy = await copyPartition(ports, 0, sources, () => {});
    const found = new Map();
    for await (const { key, record } of readRecordsFile(join(dir, copy.file.file))) {
      assert.ok(!found.has(key), 'each key comes once');
      const values = shownValues(decodeRecord(record), 'causal');
      found.set(key, values.map((value) => Buffer.from(value).toString()).sort());
    }
    assert.equal(copy.file.records, found.size);
    return { ...copy, found };
  };
  const assertWhole = async (options) => {
    const copy = await backUp(options);
    assert.deepEqual(copy.found, expected);
    assert.equal(copy.file.complete, true);
    return copy;
  };
  const sentBy = () => world.hosts.slice(0, 3).map(({ id }) => sent.get(id) ?? 0);
  return { ...c, names, rows, spare, write, backUp, assertWhole, sentBy };
};

const nameIs = (key) => (name) => Buffer.from(name).toString('latin1').endsWith(key);

const cutOff = ({ hosts, network }, at) => {
  for (const { name } of hosts.toSpliced(at, 1)) network.cut(hosts[at].name, name);
};

stories('of equal copies one is read, though a leaf spans several pages', async () => {
  const { assertWhole, sentBy } = filled();
  const { file } = await assertWhole();
  assert.deepEqual(sentBy(), [50, 0, 0]);
  assert.deepEqual(file.sources, ['n1', 'n2', 'n3']);
});

stories('the others send the leaves that differ, and the file is as if all were read', async () => {
  const { world, names, spare, write, assertWhole, sentBy } = filled();
  cutOff(world, 0);
  world.clock.advance(5000);
  write(spare, 'missed by the primary', { w: 2 }, 1, 3000);
  write(names[0], 'of the majority', { w: 2 }, 1, 3000);
  write(names[0], 'of the primary', { w: 1 }, 0, 3000);
  world.clock.advance(15_000);
  const paged = await assertWhole();
  assert.deepEqual(sentBy(), [50, 2, 2]);
  const whole = await assertWhole({ readsAll: true });
  assert.deepEqual(sentBy(), [50, 51, 51]);
  assert.deepEqual(paged.file, whole.file);
});

stories('a row that the primary has lost comes from the others', async () => {
  for (const how of ['lose', 'flip']) {
    const { world, names, assertWhole } = filled();
    world.hosts[0].disk.damage('records', nameIs(names[29]), how);
    await assertWhole();
  }
});

stories('so does a row of a large leaf, whose loss shows only pages later', async () => {
  const { world, assertWhole } = filled();
  world.hosts[0].disk.damage('records', nameIs('row10'), 'lose');
  await assertWhole();
});

stories('a row under a damaged name is left out, and comes from the others', async () => {
  const { world, write, assertWhole } = filled();
  const key = Array.from({ length: 5000 }, (_, i) => keyOfText(`${'long'.repeat(9)}${i}`)).find(
    (each) => world.partitionOf(each) === 0,
  );
  write(key, 'named');
  world.hosts[0].disk.damage('records', nameIs(key), 'flip-key');
  await assertWhole();
});

stories('a leaf that does not add up, since it is written to, is no error', async () => {
  const { world, rows, write, assertWhole, sentBy } = filled();
  let isWritten = false;
  // The page after one that ended within the group.
  const { ask } = world;
  world.ask = (host, request, reply) => {
    if (!isWritten && request.args?.after && Buffer.from(request.args.after).includes('row')) {
      isWritten = true;
      write(rows[0], 'meanwhile');
    }
    ask.call(world, host, request, reply);
  };
  await assertWhole();
  assert.deepEqual(sentBy(), [50, 20, 20]);
  assert.equal(world.hosts[0].node.status().incomplete, 0);
});

stories('a write that the primary only buffered outlasts its crash', async () => {
  const { world, spare, write, assertWhole } = filled({ flushIntervalMs: 5000 });
  const [primary] = world.hosts;
  write(spare, 'buffered', { w: 3, dw: 0 }, 1, 20);
  const before = (node, command, count) => {
    if (command !== 'backup.page' || node !== primary.id || count > 1) return;
    world.crash(primary, 'power-loss');
    world.start(primary);
    until(world, 'it serves', () => primary.node?.state === 'serving', 5000, 1);
  };
  await assertWhole({ before });
});

stories('the others send everything if the primary dies, and alone one is too few', async () => {
  const { world, backUp, assertWhole } = filled();
  const dying = (at) => (node, command, count) => {
    const host = world.hosts[at];
    if (node === host.id && command === 'backup.page' && count === 3) world.crash(host);
  };
  const { file, silent } = await assertWhole({ before: dying(0) });
  assert.deepEqual([file.sources, silent.length], [['n2', 'n3'], 1]);
  const few = await backUp({ before: dying(1) });
  assert.deepEqual([few.file.complete, few.hasMoved], [false, true]);
});

stories('a primary that gives the partition away meanwhile loses no row of it', async () => {
  const { world, backUp, assertWhole } = filled({}, 4);
  const [primary, other] = world.hosts;
  const before = (node, command, count) => {
    if (node !== primary.id || command !== 'backup.page' || count !== 2) return;
    other.node.changeMembership({ type: 'join', node: 'n4', zone: 'default', weight: 1 });
    world.clock.advance(30_000);
    other.node.changeMembership({ type: 'leave', node: primary.id });
    until(world, 'it has left', () => other.node.ringView.hasLeft(primary.id));
  };
  const { file, hasMoved } = await backUp({ before });
  assert.deepEqual([file.complete, hasMoved], [false, true]);
  await assertWhole();
});

stories('a page is refused for arguments that no command sends', () => {
  const { ask } = cluster(1);
  for (const wrong of [
    { partition: 99_999 },
    { partition: undefined },
    { after: 'text' },
    { after: new Uint8Array(9) },
    { bytesMax: 0 },
    { runs: 3 },
    { runs: [null] },
    { runs: [{ first: 0.5, count: 1 }] },
    { runs: [{ first: 1000, count: 25 }] },
  ]) {
    const args = { partition: 0, ...wrong };
    const reply = ask(0, { type: 'admin', command: 'backup.page', args, timeoutMs: 1000 }, 10);
    assert.equal(codeOf(reply), 'BAD_ARGUMENT', JSON.stringify(wrong));
  }
});

stories.run();
