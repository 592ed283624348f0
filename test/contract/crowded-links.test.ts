/** More strangers than a node has room for: those who are in stay, further ones are dropped at once. */
import * as assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { connect } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { eventually } from '../eventually.ts';
import { suite } from '../suite.ts';
import { onLoopback } from './ws-loopback.ts';

const crowds = suite('crowded links');

crowds('whoever comes when all places are taken is dropped, until one is free', async () => {
  const links = await onLoopback({ limits: { connectionsMax: 2 } });
  /** What a stranger hears who asks, if anything. */
  const answerTo = async (): Promise<string> => {
    const socket = connect(links.port, '127.0.0.1').on('error', () => undefined);
    let heard = '';
    socket.on('data', (chunk: Buffer) => (heard += chunk.toString('latin1')));
    socket.write('GET / HTTP/1.1\r\nhost: localhost\r\n\r\n');
    // Not by `once`, which an error ends: this one is reset.
    await new Promise((resolve) => socket.on('close', resolve));
    return heard;
  };
  try {
    const places = [1, 2].map(() => connect(links.port, '127.0.0.1'));
    await Promise.all(places.map((socket) => once(socket, 'connect')));
    assert.equal(await answerTo(), '');
    places[0]!.destroy();
    let heard = '';
    // The node hears of it a moment later.
    for (let tries = 0; tries < 1000 && heard === ''; tries++) heard = await answerTo();
    assert.match(heard, /^HTTP\/1.1 404/);
    places[1]!.destroy();
  } finally {
    await new Promise<void>((resolve) => links.close(resolve));
  }
});

crowds('whoever has gone leaves nothing behind', async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const accepted: WeakRef<object>[] = [];
  const note = (message: unknown): void =>
    void accepted.push(new WeakRef((message as { readonly socket: object }).socket));
  const links = await onLoopback();
  subscribe('net.server.socket', note);
  try {
    for (let i = 0; i < 20; i++) {
      const socket = connect(links.port, '127.0.0.1');
      await once(socket, 'connect');
      socket.end();
      await once(socket.resume(), 'close');
    }
    const left = (): number => accepted.filter((each) => each.deref() !== undefined).length;
    // Some of the last may be kept by Node.js itself for a while.
    await eventually(
      () => `${left()} of 20 are still in memory`,
      () => {
        collect();
        return left() <= 5;
      },
      { withinMs: 5000 },
    );
    assert.equal(accepted.length, 20);
  } finally {
    unsubscribe('net.server.socket', note);
    await new Promise<void>((resolve) => links.close(resolve));
  }
});

crowds.run();
