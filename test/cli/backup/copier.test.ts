/** How a backup reads one partition of simulated nodes, while its rows move (RULES C12). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../src/adapters/node-digest.ts';
import { decodeBundle } from '../../../src/core/backup/bundle.ts';
import type { Host, WorldOptions } from '../../../src/sim/world/world.ts';
import { clusterOf, codeOf, until } from '../../sim/cluster.ts';
import { SMALL } from '../../sim/command-seeds.ts';
import { CommandHost, backUp, onDisk } from '../../sim/command-world.ts';
import { requestOf } from '../../sim/typed-cluster.ts';
import { suite } from '../../suite.ts';

const copies = suite('the reading of a backup');

const WHOLE = { keys: ['k'], skipped: [] };

const setUp = (nodes: number, options: Partial<WorldOptions> = {}) => {
  const { world, put, ask } = clusterOf({ seed: 1, nodes, ...options });
  const commands = new CommandHost(world);
  const owners = world.hosts[0].node.ringView.ownersOf('k').map((id) => world.hostOf(id));
  const other = world.hosts.find((host) => !owners.includes(host));
  const run = () => commands.run(owners[0], (access) => backUp(access, [world.partitionOf('k')]));
  const outcome = async () => {
    const { rows, skipped } = await run();
    return { keys: rows.map(({ key }) => key), skipped };
  };
  const write = (host: Host, w: number): void =>
    assert.equal(codeOf(put(world.hosts.indexOf(host), 'v', { w, dw: w }, 3000)), 'applied');
  /** Leaves the only copy on `host`, and returns what ends its isolation. */
  const writeOnlyAt = (host: Host): (() => void) => {
    const mend = world.cutOff([host]);
    world.clock.advance(5000);
    write(host, 1);
    return mend;
  };
  const beforeFirst = (command: string, host: Host, change: () => void): void => {
    commands.before = (node, sent) => {
      if (node !== host.id || sent !== command) return;
      commands.before = () => undefined;
      change();
    };
  };
  const awaitHandOver = (host: Host): void =>
    until(world, 'the row is handed over', () => onDisk(world, host, 'k') === undefined);
  return {
    world,
    commands,
    ask,
    owners,
    other,
    run,
    outcome,
    write,
    writeOnlyAt,
    beforeFirst,
    awaitHandOver,
  };
};

copies('a write that only a fallback holds is read there', async () => {
  const { other, outcome, writeOnlyAt } = setUp(4);
  writeOnlyAt(other);
  assert.deepEqual(await outcome(), WHOLE);
});

copies('a write that a fallback hands over after the owners were read is not lost', async () => {
  const { other, outcome, writeOnlyAt, beforeFirst, awaitHandOver } = setUp(4);
  const mend = writeOnlyAt(other);
  beforeFirst('backup.page', other, () => {
    mend();
    awaitHandOver(other);
  });
  assert.deepEqual(await outcome(), WHOLE);
});

copies('nor is a write that an owner hands over as it leaves', async () => {
  const { world, owners, outcome, writeOnlyAt, beforeFirst, awaitHandOver } = setUp(3);
  const leaver = world.hosts[(world.partitionOf('k') + 1) % owners.length];
  const mend = writeOnlyAt(leaver);
  beforeFirst('backup.page', leaver, () => {
    mend();
    leaver.node.changeMembership({ type: 'leave', node: leaver.id });
    awaitHandOver(leaver);
  });
  assert.deepEqual(await outcome(), WHOLE);
});

copies('a leaver that owns nothing any more is read, or else named', async () => {
  const { world, owners, other, outcome, writeOnlyAt } = setUp(4);
  const { node } = owners[0];
  writeOnlyAt(other);
  node.changeMembership({ type: 'leave', node: other.id });
  until(world, 'it owns nothing', () => !node.ringView.nodes().includes(other.id));
  assert.deepEqual(await outcome(), WHOLE);
  world.crash(other);
  assert.deepEqual(await outcome(), { keys: [], skipped: [other.id] });
});

copies('a partition that has moved is read again from its new owner', async () => {
  const { owners, other, outcome, write, beforeFirst, awaitHandOver } = setUp(2, { n: 1 });
  write(owners[0], 1);
  beforeFirst('backup.page', owners[0], () => {
    other.node.changeMembership({ type: 'leave', node: owners[0].id });
    awaitHandOver(owners[0]);
  });
  assert.deepEqual(await outcome(), WHOLE);
});

copies('a node that never answers is named', async () => {
  const { world, owners, outcome, write } = setUp(3);
  write(owners[0], 3);
  world.crash(owners[1]);
  assert.deepEqual(await outcome(), { keys: ['k'], skipped: [owners[1].id] });
});

copies('an owner that has lost its disk is no complete copy', async () => {
  const { world, owners, run, write } = setUp(3);
  write(owners[0], 3);
  for (const host of owners.slice(1)) world.crash(host);
  world.wipe(owners[1]);
  world.start(owners[1], 'newcomer');
  until(world, 'it serves', () => owners[1].node.state === 'serving');
  await assert.rejects(run(), /too few owners/);
});

copies('a large collection that loses its segments meanwhile is read again', async () => {
  const { world, owners, ask, run, beforeFirst } = setUp(1, { config: SMALL });
  const fill = (prefix: string): unknown => {
    const members = Array.from({ length: 300 }, (_, at) => `${prefix}${at}`);
    return ask(0, requestOf(`del; sadd ${members.join(' ')}`), 100);
  };
  fill('old');
  beforeFirst('backup.segments', owners[0], () => {
    fill('new');
    // A restart empties the cache, which keeps replaced segments.
    world.crash(owners[0]);
    world.start(owners[0]);
  });
  const { segments } = decodeBundle((await run()).rows[0].record, nodeDigest.md5);
  assert.ok(Buffer.concat([...segments.values()]).includes('new'));
});

copies('an owner that is aside sends no pages that another can', async () => {
  const { world, commands, ask, owners, outcome, write } = setUp(3);
  write(owners[0], 3);
  const senders = [];
  commands.before = (node, sent) => void (sent === 'backup.page' && senders.push(node));
  await outcome();
  const [usual] = senders.splice(0);
  ask(world.hosts.indexOf(world.hostOf(usual)), { type: 'admin', command: 'node.aside', args: {} });
  assert.deepEqual([await outcome(), senders.includes(usual)], [WHOLE, false]);
});

copies('over a link of 1 Mbit/s no node counts as silent', async () => {
  const { world, put } = clusterOf({ seed: 1, nodes: 3 });
  for (let at = 0; at < 150; at++) put(0, 'v'.repeat(5000), { key: `k${at}` }, 10);
  const commands = new CommandHost(world);
  commands.bytesPerMs = 125;
  const { rows, skipped } = await commands.run(world.hosts[0], backUp);
  assert.deepEqual([rows.length, skipped], [150, []]);
});

copies.run();
