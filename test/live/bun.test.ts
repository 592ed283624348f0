/** In Bun, whose own `ws` shows no socket under a connection. */
import * as assert from 'node:assert/strict';
import { WebSocket } from 'ws';
import { eventually } from '../eventually.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';

const bun = suite('Bun');

bun('a client works, and looks after its connection, where it is shown no socket', async () => {
  const node = await startNode();
  const { emit } = WebSocket.prototype;
  const beat = new Promise<void>((resolve) => {
    WebSocket.prototype.emit = function (event: string | symbol, ...args: unknown[]): boolean {
      if (event === 'pong') resolve();
      return emit.call(this, event, ...(event === 'upgrade' ? [{ socket: null }] : args));
    };
  });
  const db = connect(node.url);
  try {
    await db.put('k', 'v');
    await beat;
    assert.deepEqual((await db.get('k')).texts(), ['v']);
  } finally {
    WebSocket.prototype.emit = emit;
    await db.close('now');
    await node.stop();
  }
});

/** Runs `task` with two founders, whose dials are shown `socket` in place of their own. */
const withDialsShown = async (socket, task) => {
  const { emit } = WebSocket.prototype;
  WebSocket.prototype.emit = function (event, ...args) {
    return emit.call(this, event, ...(event === 'upgrade' ? [{ socket }] : args));
  };
  const [nodes, lines] = [[], []];
  const shared = { bootstrap: 'a,b', n: 2, logTo: { write: (line) => lines.push(line) } };
  try {
    for (const id of ['a', 'b']) {
      const seeds = nodes.map(({ url }) => url);
      nodes.push(await startNode({ id, seeds, ...shared }));
    }
    await task(nodes, lines);
  } finally {
    WebSocket.prototype.emit = emit;
    await Promise.all(nodes.map((node) => node.stop()));
  }
};

bun('nodes replicate where a dialler is shown no socket', () =>
  withDialsShown(null, async ([a, b]) => {
    const put = () => a.client().put('k', 'v', { w: 2 });
    await eventually('both take a put', () =>
      put().then(
        () => true,
        () => false,
      ),
    );
    assert.equal((await b.client().get('k')).texts()[0], 'v');
  }),
);

bun('an unexpected error of a dial is logged, and the dial is repeated', () =>
  withDialsShown({ write: () => assert.fail('no such call') }, async (_nodes, lines) => {
    const logged = () => lines.filter((line) => /peer.dial-crashed.*no such call/.test(line));
    await eventually('it is logged twice', () => logged().length >= 2);
  }),
);

bun.run();
