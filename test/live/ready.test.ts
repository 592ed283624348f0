/** `node.ready()`, with the founders of a cluster that start one after another. */
import * as assert from 'node:assert/strict';
import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { eventually } from '../eventually.ts';
import { startNode } from '../nodes.ts';
import { suite } from '../suite.ts';

const ready = suite('node.ready');

const founder = (id, ...earlier) =>
  startNode({ id, bootstrap: 'a,b,c', seeds: earlier.map(({ url }) => url), strong: ['lock:'] });

const AT_ONCE = { retriesMax: 0, quorumRetriesMax: 0 };

const takesEveryKindOfWrite = async (node) => {
  const db = node.client(AT_ONCE);
  await Promise.all([
    db.put(`put:${node.id}`, 'v'),
    db.set(`set:${node.id}`, 'v'),
    db.increment(`lock:${node.id}`),
  ]);
  assert.equal((await node.client().get(`set:${node.id}`)).text(), 'v');
};

ready('resolves on a single node, and again at once', async () => {
  await using node = await startNode({ strong: ['lock:'] });
  await node.ready();
  await takesEveryKindOfWrite(node);
  await node.ready({ timeoutMs: 0 });
});

ready('waits for all founders, and names the missing ones at its timeout', async () => {
  await using a = await founder('a');
  const first = a.ready().then(() => takesEveryKindOfWrite(a));
  // If an assertion fails first, this rejection must not hide it.
  first.catch(() => undefined);
  await assert.rejects(a.ready({ timeoutMs: 100 }), {
    code: 'NOT_READY',
    message: /100 ms: .*start nodes b and c/,
  });
  await using b = await founder('b', a);
  await eventually('b has met a', () => b.status().nodes[0].address === a.url);
  await assert.rejects(b.ready({ timeoutMs: 300 }), { code: 'NOT_READY', message: /start node c/ });
  await using c = await founder('c', a, b);
  await Promise.all([first, c.ready().then(() => takesEveryKindOfWrite(c))]);

  await Promise.all([b.stop(), c.stop()]);
  await assert.rejects(c.ready(), { code: 'GOING_AWAY' });
});

const { bavail, bsize } = statfsSync(tmpdir());
const onSmallDisk = ready.skipIf(bavail * bsize >= 2 ** 40, 'the reserve is at most 1 TiB');

onSmallDisk('rejects while its only disk is full', async () => {
  await using node = await startNode({ config: { replica: { freeBytesMin: 2 ** 40 } } });
  await assert.rejects(node.ready({ timeoutMs: 600 }), { code: 'NOT_READY', message: /is full/ });
});

ready('ends when its signal is aborted, or the node stops', async () => {
  await using a = await founder('a');
  const controller = new AbortController();
  const cancelled = a.ready({ signal: controller.signal });
  controller.abort('enough');
  await assert.rejects(cancelled, { code: 'CANCELLED', cause: 'enough' });
  const stopped = assert.rejects(a.ready({ timeoutMs: Infinity }), { code: 'GOING_AWAY' });
  await a.stop();
  await stopped;
});

ready('rejects invalid options', async () => {
  await using node = await startNode();
  await assert.rejects(node.ready({ timeout: 5 }), /did you mean timeoutMs/);
  for (const options of [{ timeoutMs: -1 }, { timeoutMs: NaN }, { signal: {} }, 5000, null])
    await assert.rejects(node.ready(options), { code: 'BAD_ARGUMENT' });
});

ready.run();
