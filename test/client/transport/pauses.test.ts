/** After which pauses of its program a client checks its connection before it sends. */
import * as assert from 'node:assert/strict';
import { SocketTransport } from '../../../src/client/transport/socket-transport.ts';
import { suite } from '../../suite.ts';
import { promises, world } from '../world.ts';

const pauses = suite('pauses of a program');

const transportTo = (seeds, options) =>
  new SocketTransport(seeds, { ...options, sockets: { ...options.sockets, pingEveryMs: 2000 } });

const connected = async (heartbeatMs) => {
  const welcomeOf = () => ({ limits: heartbeatMs ? { heartbeatMs } : {} });
  const { client, clock, dialled } = world(['ws://a:1'], {}, transportTo, { welcomeOf });
  void client.get('k');
  await clock.advance(10);
  const [node] = dialled;
  node.heard.length = 0;
  const pause = (ms) => {
    const { wallMs } = clock;
    clock.wallMs = () => wallMs() + ms;
  };
  const increment = () => {
    void client.increment('n');
    return promises();
  };
  const pong = () => node.say(node.heard.at(-1).id, { type: 'pong' });
  return { pause, increment, pong, sent: () => node.heard.map(({ request }) => request.type) };
};

for (const blockMs of [3200, 6000, 12_000]) {
  pauses(
    `a worker that blocks for ${blockMs} ms at a time sends each request at once`,
    async () => {
      const { pause, increment, sent } = await connected();
      for (let step = 1; step <= 6; step++) {
        pause(blockMs);
        await increment();
        assert.deepEqual(sent(), Array(step).fill('operate'));
      }
    },
  );
}

for (const [pauseMs, heartbeatMs] of [
  [15_000, undefined],
  [50_000, 600_000],
  [3200, 1000],
]) {
  pauses(
    `after ${pauseMs} ms, with ${heartbeatMs ?? 'unknown'} ms between heartbeats, only a fresh pong counts`,
    async () => {
      const { pause, increment, pong, sent } = await connected(heartbeatMs);
      pause(pauseMs);
      await increment();
      pause(pauseMs);
      pong();
      assert.deepEqual(sent(), ['ping', 'ping']);
      pong();
      assert.deepEqual(sent(), ['ping', 'ping', 'operate']);
    },
  );
}

pauses.run();
