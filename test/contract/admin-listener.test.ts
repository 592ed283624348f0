/** The admin listener against strangers: what each gets, and that nothing but the table is served. */
import * as assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import type { IncomingHttpHeaders } from 'node:http';
import { connect } from 'node:net';
import { gzipSync } from 'node:zlib';
import { WebSocket } from 'ws';
import { openAdminListener } from '../../src/adapters/admin-listener.ts';
import type { AdminListener } from '../../src/adapters/admin-listener.ts';
import type { AdminRoutes } from '../../src/ports/admin.ts';
import { suite } from '../suite.ts';
import { PENDING_BODIES, answerTo, handshakeAt } from './raw-http.ts';

const admin = suite('the admin listener');

const PACKED = { status: 200, type: 'text/plain', body: 'long', gzipped: gzipSync('long') };

/** All that viewers said at /feed. */
const heard: string[] = [];

const ROUTES: AdminRoutes = {
  pages: new Map([
    ['/page', { access: 'token', serve: () => ({ status: 200, type: 'text/html', body: 'hi' }) }],
    ['/packed', { access: 'open', serve: () => PACKED }],
    ['/livez', { access: 'open', serve: () => ({ status: 200, type: 'text/plain', body: 'ok' }) }],
    [
      '/broken',
      {
        access: 'open',
        serve: () => {
          throw new Error('secret detail');
        },
      },
    ],
  ]),
  sockets: new Map([
    [
      '/feed',
      (socket) => ({
        received: (text) => {
          heard.push(text);
          socket.send(text);
        },
        closed: () => undefined,
      }),
    ],
    [
      '/news',
      (socket) => {
        const timer = setInterval(() => socket.send('news'), 5);
        return { received: () => undefined, closed: () => void clearInterval(timer) };
      },
    ],
  ]),
};

type Answer = { status: number; headers: IncomingHttpHeaders; body: string };

const ask = (
  port: number,
  path: string,
  options: { method?: string; headers?: Record<string, string> } = {},
): Promise<Answer> =>
  new Promise((resolve, reject) => {
    const asked = request({ host: '127.0.0.1', port, path, ...options }, (response) => {
      let body = '';
      response.on('data', (text: Buffer) => (body += text.toString()));
      response.on('end', () =>
        resolve({ status: response.statusCode!, headers: response.headers, body }),
      );
    });
    asked.on('error', reject);
    asked.end();
  });

const withListener = async (
  token: string | undefined,
  task: (port: number) => Promise<void>,
  admits: (token: string) => boolean = () => false,
): Promise<void> => {
  const listener: AdminListener = await openAdminListener({
    host: '127.0.0.1',
    port: 0,
    routes: ROUTES,
    admits,
    ...(token === undefined ? {} : { token }),
  });
  try {
    await task(listener.port);
  } finally {
    await new Promise<void>((resolve) => listener.close(resolve));
  }
};

const upgrade = async (port: number, path: string, headers = {}): Promise<number> => {
  const ws = new WebSocket(`ws://127.0.0.1:${port}${path}`, { headers });
  ws.on('error', () => undefined);
  const status = await Promise.race([
    once(ws, 'open').then(() => 101),
    once(ws, 'unexpected-response').then(
      ([, response]) => (response as Answer & { statusCode: number }).statusCode,
    ),
  ]);
  ws.terminate();
  return status;
};

admin(
  'serves exactly its table, by GET, under headers that keep other pages out [bad input 21a, 21b]',
  () =>
    withListener(undefined, async (port) => {
      const page = await ask(port, '/page?x=1');
      assert.equal(page.status, 200);
      assert.equal(page.body, 'hi');
      assert.match(String(page.headers['content-security-policy']), /default-src 'none'/);
      assert.equal(page.headers['x-content-type-options'], 'nosniff');
      assert.equal((await ask(port, '/page', { method: 'HEAD' })).body, '');
      for (const path of ['/', '/page/', '/..%2fpage', '/../etc/passwd', '/PAGE', '//page']) {
        assert.equal((await ask(port, path)).status, 404, path);
      }
      for (const method of ['POST', 'PUT', 'DELETE', 'OPTIONS']) {
        assert.equal((await ask(port, '/page', { method })).status, 405, method);
      }
      const broken = await ask(port, '/broken');
      assert.equal(broken.status, 500);
      assert.doesNotMatch(broken.body, /secret/);
    }),
);

admin('answers whoever also offers HTTP/2 in the clear as it answers all others', () =>
  withListener('secret', async (port) => {
    const headers = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': '' };
    const health = await ask(port, '/livez', { headers });
    assert.deepEqual([health.status, health.body], [200, 'ok']);
    assert.equal(health.headers.connection, 'close');
    const statuses = ['/page', '/nowhere', '/feed'].map((path) => ask(port, path, { headers }));
    assert.deepEqual(
      (await Promise.all(statuses)).map(({ status }) => status),
      [403, 404, 426],
    );
  }),
);

const H2C = 'GET /livez HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: h2c\r\n';

admin('answers an offer of HTTP/2 whose body is still to come', () =>
  withListener('secret', async (port) => {
    for (const body of PENDING_BODIES) {
      assert.match(await answerTo(port, H2C + body), /^HTTP\/1.1 200 .*ok$/s);
    }
  }),
);

admin('outlives an offer of HTTP/2 behind a request that it has not answered yet', () =>
  withListener('secret', async (port) => {
    await answerTo(port, `GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n${H2C}\r\n`);
    assert.equal((await ask(port, '/livez')).status, 200);
  }),
);

admin('an error in a request or an upgrade is reported, and ends only its connection', async () => {
  const failures = [];
  const listener = await openAdminListener({
    host: '127.0.0.1',
    port: 0,
    routes: { ...ROUTES, sockets: new Map([['/feed', () => assert.fail('no feed')]]) },
    refusedHost: () => assert.fail('no log'),
    failed: (path, error) => failures.push(`${path}: ${error.message}`),
  });
  try {
    for (const request of [
      'GET /page?token=secret HTTP/1.1\r\nhost: strange\r\n',
      H2C.replace('localhost', 'strange'),
      handshakeAt('/feed'),
    ]) {
      await answerTo(listener.port, `${request}\r\n`);
    }
    assert.deepEqual(failures, ['/page: no log', '/livez: no log', '/feed: no feed']);
    assert.equal((await ask(listener.port, '/livez')).status, 200);
  } finally {
    await new Promise((resolve) => listener.close(resolve));
  }
});

admin('sends the compressed form to whoever takes it, the plain one to all others', () =>
  withListener(undefined, async (port) => {
    const plain = await ask(port, '/packed');
    assert.deepEqual([plain.body, plain.headers['content-encoding']], ['long', undefined]);
    const headers = { 'accept-encoding': 'br, gzip;q=0.8' };
    const packed = await ask(port, '/packed', { headers });
    assert.equal(packed.headers['content-encoding'], 'gzip');
    assert.equal(packed.headers['content-length'], String(PACKED.gzipped.length));
    assert.equal(packed.headers.vary, 'accept-encoding');
  }),
);

admin('refuses foreign names and foreign origins, on pages and on sockets', () =>
  withListener(undefined, async (port) => {
    assert.equal((await ask(port, '/page', { headers: { host: 'evil.example' } })).status, 421);
    const origin = { origin: 'http://evil.example' };
    assert.equal((await ask(port, '/page', { headers: origin })).status, 403);
    assert.equal(await upgrade(port, '/feed', origin), 403);
    assert.equal(await upgrade(port, '/feed', { host: 'evil.example' }), 421);
    assert.equal(await upgrade(port, '/feed', { origin: `http://127.0.0.1:${port}` }), 101);
    assert.equal(await upgrade(port, '/feed'), 101);
    assert.equal(await upgrade(port, '/page'), 404);
    assert.equal((await ask(port, '/feed')).status, 426);
  }),
);

admin('asks for the token everywhere but on open routes, and trades it for a cookie', () =>
  withListener('s3cret', async (port) => {
    assert.equal((await ask(port, '/livez')).status, 200);
    assert.equal((await ask(port, '/page')).status, 403);
    assert.equal((await ask(port, '/page?token=wrong')).status, 403);
    assert.equal(await upgrade(port, '/feed'), 403);
    assert.equal(await upgrade(port, '/feed?token=s3cret'), 403);
    const authorization = 'Bearer s3cret';
    assert.equal((await ask(port, '/page', { headers: { authorization } })).status, 200);
    const welcome = await ask(port, '/page?token=s3cret');
    assert.equal(welcome.status, 303);
    assert.equal(welcome.headers.location, './page');
    const given = String(welcome.headers['set-cookie']);
    assert.match(given, /HttpOnly; SameSite=Strict$/);
    const cookie = given.split(';')[0]!;
    assert.equal((await ask(port, '/page', { headers: { cookie } })).status, 200);
    assert.equal(await upgrade(port, '/feed', { cookie }), 101);
    assert.equal(await upgrade(port, '/feed', { cookie: `${cookie}x` }), 403);
    assert.equal(await upgrade(port, '/feed', { cookie: `${cookie}x; ${cookie}` }), 101);
  }),
);

admin('a cookie has the port in its name: browsers show it to every port of the host', () =>
  withListener('s3cret', async (port) => {
    const nameAt = async (host: string): Promise<string> => {
      const { headers } = await ask(port, '/page?token=s3cret', { headers: { host } });
      return String(headers['set-cookie']).split('=')[0]!;
    };
    assert.equal(await nameAt(`localhost:${port}`), `coterie-admin-${port}`);
    assert.notEqual(await nameAt('localhost:1'), await nameAt('localhost'));
  }),
);

admin(
  'closes viewers with 4401 at the next word, theirs or ours, once a token is taken back',
  () => {
    const tokens = new Set(['of the boss']);
    return withListener(
      's3cret',
      async (port) => {
        const headers = { authorization: 'Bearer of the boss' };
        const open = (path: string) => new WebSocket(`ws://127.0.0.1:${port}${path}`, { headers });
        const [asking, reading] = [open('/feed'), open('/news')];
        await Promise.all([once(asking, 'open'), once(reading, 'message')]);
        asking.send('before');
        assert.equal(String((await once(asking, 'message'))[0]), 'before');
        const ends = Promise.all([once(asking, 'close'), once(reading, 'close')]);
        tokens.clear();
        asking.send('after');
        assert.deepEqual(
          (await ends).map(([code]) => code as number),
          [4401, 4401],
        );
        assert.deepEqual(heard.slice(-1), ['before'], 'what it says then is not obeyed');
      },
      (token) => tokens.has(token),
    );
  },
);

admin('reports who sent a wrong token, but not who sent none', async () => {
  const refused = [];
  const options = { host: '127.0.0.1', port: 0, routes: ROUTES, token: 's3cret' };
  const { port, close } = await openAdminListener({
    ...options,
    refusedToken: (from) => refused.push(from.split(':')[0]),
  });
  try {
    for (const path of ['/page', '/page?token=s3cret', '/page?token=wrong']) await ask(port, path);
    await ask(port, '/page', { headers: { authorization: 'Bearer wrong' } });
    assert.deepEqual(refused, ['127.0.0.1', '127.0.0.1']);
  } finally {
    await new Promise(close);
  }
});

admin('closes an idle viewer whose token is no longer valid', async () => {
  let isValid = true;
  const options = { host: '127.0.0.1', port: 0, routes: ROUTES, token: 's3cret', heartbeatMs: 200 };
  const listener = await openAdminListener({ ...options, admits: () => isValid });
  try {
    const headers = { authorization: 'Bearer of the boss' };
    const idle = new WebSocket(`ws://127.0.0.1:${listener.port}/feed`, { headers });
    await once(idle, 'open');
    isValid = false;
    const [code] = await once(idle, 'close', { signal: AbortSignal.timeout(10_000) });
    assert.equal(code, 4401);
  } finally {
    await new Promise<void>((resolve) => listener.close(resolve));
  }
});

admin('closes a viewer that sends what is no text or too much of it', () =>
  withListener(undefined, async (port) => {
    for (const [frame, code] of [
      [Buffer.from('x'), 1003],
      ['x'.repeat(100_000), 1009],
    ] as const) {
      const ws = new WebSocket(`ws://127.0.0.1:${port}/feed`);
      await once(ws, 'open');
      ws.send(frame);
      const [closed] = (await once(ws, 'close')) as [number];
      assert.equal(closed, code);
    }
  }),
);

admin('drops whoever comes when 256 are there', () =>
  withListener(undefined, async (port) => {
    const places = Array.from({ length: 256 }, () => connect(port, '127.0.0.1'));
    await Promise.all(places.map((socket) => once(socket, 'connect')));
    await assert.rejects(ask(port, '/livez'));
    for (const socket of places) socket.destroy();
  }),
);

admin('closes its viewers when it closes, and waits for none of them', async () => {
  let end: Promise<unknown> | undefined;
  await withListener(undefined, async (port) => {
    const ws = new WebSocket(`ws://127.0.0.1:${port}/feed`);
    await once(ws, 'open');
    // Also if the listener does not end it.
    const deadline = setTimeout(() => ws.terminate(), 5000);
    end = once(ws, 'close').then(([code]) => {
      clearTimeout(deadline);
      return code as number;
    });
  });
  assert.equal(await end, 1001);
});

admin.run();
