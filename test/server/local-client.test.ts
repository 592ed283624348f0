/** The option `strong` of real clients, in the process of a node and over a socket. */
import * as assert from 'node:assert/strict';
import { eventually } from '../eventually.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';

const required = suite('required strong prefixes');
const bytes = (text) => new TextEncoder().encode(text);

for (const [where, open] of Object.entries({
  'in process': (node, strong) => node.client({ strong }),
  'over a socket': (node, strong) => connect(node.url, { strong }),
})) {
  required(`${where}, calls fail until the prefix is declared`, async () => {
    await using node = await startNode({ partitions: 4, strong: ['stocks:'] });
    await using db = open(node, ['stocks:eu:', 'stock:']);
    const refusal = { code: 'BAD_ARGUMENT', message: /stock: is not strong on node .*stocks:/ };
    await assert.rejects(db.put('stock:lamp', '3'), { outcome: 'refused', ...refusal });
    await assert.rejects(db.getAll(['stock:lamp']), refusal);
    await assert.rejects(db.watch('stock:lamp').next(), refusal);
    await assert.rejects(db.lease('stock:lock', { ttlMs: 5000 }), refusal);
    const admin = node.client();
    await admin.admin('strong.add', { prefix: bytes('stock:') });
    const isDeclared = async () => (await admin.get('stock:lamp')).version !== undefined;
    await eventually('the prefix is strong', isDeclared);
    assert.ok((await db.put('stock:lamp', '3', { ifAbsent: true })).version > 0);
  });

  required(`${where}, prefixes are compared as bytes`, async () => {
    await using node = await startNode({ partitions: 4, strong: ['é€:'] });
    await using db = open(node, ['é€:', bytes('é€:')]);
    assert.ok((await db.put('é€:k', 'v')).version > 0);
    for (const other of ['é€:'.normalize('NFD'), Uint8Array.of(0xe9)]) {
      await using wrong = open(node, [other]);
      await assert.rejects(wrong.get('k'), /is not strong/);
    }
  });
}

required('a node that has yet to join blames no prefix', async () => {
  await using founder = await startNode({ partitions: 4, strong: ['stock:'] });
  await using node = await startNode({ seeds: [founder.url] });
  const db = node.client({ strong: ['stock:'], retriesMax: 0 });
  await assert.rejects(db.get('stock:lamp'), { code: 'NOT_READY' });
});

required.run();
