/** The clients of `simulated.ts` send and get only what the wire carries. */
import * as assert from 'node:assert/strict';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { CONTEXTS_MAX } from '../../src/wire/client-messages.ts';
import { suite } from '../suite.ts';
import { simulated } from './simulated.ts';

const fixture = suite('simulated clients');

for (const [what, fields] of [
  ['an attempt of 0', () => ({ attempt: 0 })],
  ['a short put id', () => ({ putId: '0102' })],
  ['too many contexts', (context) => ({ contexts: Array(CONTEXTS_MAX + 1).fill(context) })],
]) {
  fixture(`a put with ${what} is refused, as by a real node`, () =>
    simulated(async ({ connect }) => {
      const { client, link } = connect(0);
      const { context } = await client.put('k', 'old');
      const { send } = link;
      link.send = (request, reply) => send({ ...request, ...fields(context) }, reply);
      await assert.rejects(client.put('k', 'new'), { code: 'BAD_ARGUMENT', outcome: 'refused' });
      assert.deepEqual((await connect(1).client.get('k')).texts(), ['old']);
    }),
  );
}

fixture('a request that is larger than a frame is refused', () =>
  simulated(async ({ connect }) => {
    const { link } = connect(0);
    const args = { padding: new Uint8Array(DEFAULT_CONFIG.links.clientFrameBytesMax) };
    const request = { type: 'admin', command: 'membership.plan', args, timeoutMs: 1000 };
    const { code } = await new Promise((resolve) => link.send(request, resolve));
    assert.equal(code, 'VALUE_TOO_LARGE');
  }),
);

fixture('replies, their parts and the later batches of a watch lose what no frame carries', () =>
  simulated(async ({ world, connect }) => {
    const { client, link } = connect(0);
    const marked = (hear) => (reply) => {
      const { watch } = reply;
      const next = (hearNext) => watch.next(marked(hearNext));
      hear({ ...reply, stowaway: true, watch: watch && { next, cancel: () => watch.cancel() } });
    };
    const heard = [];
    const noted = (hear) => (reply) => {
      const { watch } = reply;
      const next = (hearNext) => watch.next(noted(hearNext));
      heard.push(reply);
      hear({ ...reply, watch: watch && { next, cancel: () => watch.cancel() } });
    };
    const [ask, send] = [world.ask.bind(world), link.send];
    world.ask = (host, request, reply) => ask(host, request, marked(reply));
    link.send = (request, reply) => send(request, noted(reply));

    const changes = client.watch('k')[Symbol.asyncIterator]();
    await changes.next();
    await Promise.all([changes.next(), client.put('k', 'v')]);
    await changes.return();
    for await (const { values } of client.getMany(['k'])) assert.equal(values.text(), 'v');
    const count = (type) => heard.filter((reply) => reply.type === type).length;
    assert.deepEqual(['changes', 'applied', 'part'].map(count), [2, 1, 1]);
    assert.ok(heard.every(({ stowaway }) => stowaway === undefined));
  }),
);

fixture.run();
