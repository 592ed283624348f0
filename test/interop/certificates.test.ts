/** What operators are told of a certificate that does not fit. `openssl` makes the certificates. */
import * as assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { connect, createServer } from 'node:tls';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { eventually } from '../eventually.ts';
import { launch } from '../launch.ts';
import { cli } from '../live/harness.ts';
import { startNode } from '../nodes.ts';
import { suite } from '../suite.ts';

const certificates = suite('certificates and addresses');
const dir = mkdtempSync(join(tmpdir(), 'coterie-certificates-'));
const path = (name) => join(dir, name);
const textOf = (name) => readFileSync(path(name), 'utf8');
const running = [];
certificates.after.each(() => Promise.all(running.splice(0).map(({ end }) => end('SIGKILL'))));
certificates.after(() => rmSync(dir, { recursive: true, force: true }));

const NAMES = { right: 'IP:127.0.0.1', wrong: 'DNS:other.example', unknown: 'IP:127.0.0.1' };
for (const [name, covered] of Object.entries(NAMES)) {
  const args = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name}
    -addext subjectAltName=${covered} -keyout ${name}.key -out ${name}.pem`;
  execFileSync('openssl', args.split(/\s+/), { cwd: dir, stdio: 'pipe' });
}
writeFileSync(path('trusted.pem'), textOf('right.pem') + textOf('wrong.pem'));
process.env.NODE_EXTRA_CA_CERTS = path('trusted.pem');

const give = (id, name) => {
  for (const kind of ['pem', 'key']) copyFileSync(path(`${name}.${kind}`), path(`${id}.${kind}`));
};

const start = async (id, certificate, flags, port = 0) => {
  give(id, certificate);
  const node = launch([
    ...`start --id ${id} --listen 127.0.0.1:${port} --admin off --redis off`.split(' '),
    '--data',
    path(id),
    '--tls-cert',
    path(`${id}.pem`),
    '--tls-key',
    path(`${id}.key`),
    ...flags,
  ]);
  running.push(node);
  const { url } = await node.listening();
  const reload = (name) => {
    give(id, name);
    node.child.kill('SIGHUP');
  };
  return { ...node, url, reload };
};

const statusUntil = async (url, met) => {
  let text = '';
  const look = async () => met((text = (await cli(['status', '--every-node'], url)).stdout));
  await eventually(() => text, look, { everyMs: 200 });
  return text;
};

certificates(
  'two replacements with a certificate for other addresses, and its renewal',
  async () => {
    const founding = ['--bootstrap', 'n1,n2,n3', '--partitions', '8'];
    const n1 = await start('n1', 'right', founding);
    const seed = ['--seed', n1.url];
    const founders = await Promise.all(
      ['n2', 'n3'].map((id) => start(id, 'right', [...founding, ...seed])),
    );
    const wait = (limit) => cli(['status', '--wait', limit], n1.url);
    const replace = async (at, id) => {
      await founders[at].end('SIGKILL');
      const node = await start(id, 'wrong', seed);
      const change = ['node', 'replace', `n${at + 2}`, id, '--yes'];
      await eventually('it is let in', async () => (await cli(change, n1.url)).code === 0);
      return node;
    };
    assert.equal((await wait('60s')).code, 0);

    const n4 = await replace(0, 'n4');
    assert.match(n4.log(), /certificate\.invalid.*does not cover 127\.0\.0\.1.*other\.example/);
    await cli(['transfers', '--watch'], n1.url);
    await statusUntil(n1.url, (text) => /note: the certificate of n4 .* does not cover/.test(text));
    const unsafe = await wait('2s');
    assert.equal(unsafe.code, 4);
    assert.match(unsafe.stderr, /TLS refuses connections to n4/);

    const n5 = await replace(1, 'n5');
    const text = await statusUntil(n1.url, (each) =>
      /n4 has been down .*refuses the link/.test(each),
    );
    assert.match(text, /note: TLS refuses the link from n5 to n4 at wss:.*127\.0\.0\.1 is not in/);
    assert.doesNotMatch(text, /node remove n[45]|check the network/i);
    assert.match(n5.log(), /peer\.unreachable.*"n4".*TLS.*127\.0\.0\.1 is not in/);

    for (const node of [n4, n5]) node.reload('right');
    const safe = await wait('60s');
    assert.equal(safe.code, 0, safe.stderr);
    await statusUntil(n1.url, (each) => /n5/.test(each) && !/TLS|certificate/.test(each));
    const loggedBefore = n4.log().length;
    n4.reload('wrong');
    await statusUntil(n1.url, (each) => /TLS refuses connections to n4/.test(each));
    assert.match(n4.log().slice(loggedBefore), /certificate\.invalid.*not cover/);
  },
);

certificates('a node behind a proxy with the right certificate may be stopped', async () => {
  const [port] = await freePorts(1);
  const proxy = createServer({ cert: textOf('right.pem'), key: textOf('right.key') }, (outer) => {
    const trust = { ca: textOf('wrong.pem'), servername: 'other.example' };
    const inner = connect({ host: '127.0.0.1', port, ...trust });
    pipeline(outer, inner, outer, () => undefined);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  try {
    const url = `wss://127.0.0.1:${proxy.address().port}`;
    const flags = ['--bootstrap', 'p1,p2,p3', '--partitions', '8', '--seed', url];
    await Promise.all([
      start('p1', 'wrong', [...flags, '--advertise', url], port),
      start('p2', 'right', flags),
      start('p3', 'right', flags),
    ]);
    assert.equal((await cli(['status', '--wait', '60s'], url)).code, 0);
    const { stdout } = await cli(['status'], url);
    assert.match(stdout, /note: the certificate of p1 .* does not cover .* proxy/);
    assert.doesNotMatch(stdout, /TLS refuses/);
  } finally {
    proxy.close();
  }
});

certificates('a certificate of an unknown authority is named as the reason', async () => {
  const founding = ['--bootstrap', 'u1,u2', '--partitions', '8'];
  const u1 = await start('u1', 'unknown', founding);
  const u2 = await start('u2', 'right', [...founding, '--seed', u1.url]);
  await statusUntil(u2.url, (text) => /TLS refuses .*self.signed.*NODE_EXTRA_CA_CERTS/.test(text));
});

const issue = (name, flags = '') => {
  const args = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name}
    -keyout ${name}.key -out ${name}.pem ${flags}`;
  execFileSync('openssl', args.trim().split(/\s+/), { cwd: dir, stdio: 'pipe' });
};
const sign = (id, ca) =>
  issue(id, `-CA ${ca}.pem -CAkey ${ca}.key -addext subjectAltName=IP:127.0.0.1`);
const trustOnly = (...names) => writeFileSync(path('ca.pem'), names.map(textOf).join(''));
const startMutual = (id, seeds) => {
  const security = { tlsCert: path(`${id}.pem`), tlsKey: path(`${id}.key`), tlsCa: path('ca.pem') };
  const founding = { bootstrap: 'c1,c2', partitions: 8 };
  return startNode({ id, dataDir: path(id), seeds, security, ...founding });
};

certificates('an authority is replaced by reloads, and new links form at each step', async () => {
  for (const ca of ['old', 'new']) issue(ca);
  for (const id of ['c1', 'c2']) sign(id, 'old');
  trustOnly('old.pem');
  await using c1 = await startMutual('c1', []);
  for (const step of [
    () => trustOnly('old.pem', 'new.pem'),
    () => sign('c2', 'new'),
    () => sign('c1', 'new'),
    () => trustOnly('new.pem'),
  ]) {
    step();
    c1.reload();
    await using c2 = await startMutual('c2', [c1.url]);
    const put = () => c2.client().put('k', 'v', { w: 2 });
    await eventually('both take a write', () => put().then(Boolean, () => false));
  }
});

certificates.run();
