/** Real processes under `ulimit -v`, whose data file outgrows the address space. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, statSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import { BUNDLE, launch } from '../launch.ts';
import { connect } from '../nodes.ts';
import { respClient } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';

const limited = suite('a limit on address space');
const onLinux = limited.onLinux('only Linux reports its address space');
const dir = mkdtempSync(join(tmpdir(), 'coterie-address-space-'));
const MiB = 2 ** 20;
const launched = [];
/** An idle node takes this much address space besides its map. */
let idleBytes = 0;

const under = (spareMiB, args) => {
  const limit = `ulimit -v ${(idleBytes + spareMiB * MiB) / 1024}; exec "$@"`;
  // Otherwise glibc reserves 64 MiB for each thread, at a moment that differs between runs.
  const env = { ...process.env, MALLOC_ARENA_MAX: '1' };
  // The type stripper is WebAssembly, which reserves more address space than any limit here.
  launched.push(
    launch(args, {
      env,
      main: BUNDLE,
      execPath: 'bash',
      execArgv: ['-c', limit, 'bash', process.execPath],
    }),
  );
  return launched.at(-1);
};

const FLAGS = '--listen=127.0.0.1:0 --admin=off --partitions=4 --request-timeout-ms=30000';
const startArgs = (name) => ['start', `--data=${join(dir, name)}`, ...FLAGS.split(' ')];
const fileOf = (name) => join(dir, name, 'coterie.mdb');
const clientOf = async (node) => connect((await node.listening()).url, { retriesMax: 0 });
const valueOf = (at) => Buffer.alloc(1_000_000, at);

/** Writes until a put fails. */
const fill = async (db) => {
  for (let count = 0; count < 1000; count++) {
    try {
      await db.put(`k${count}`, valueOf(count), { dw: 1 });
    } catch (error) {
      return { count, error };
    }
  }
  assert.fail('no put failed');
};

const ends = async (command, code) => {
  assert.deepEqual(await command.exited, [code, null], command.log());
  return command.log();
};

limited.before(async () => {
  if (process.platform !== 'linux') return;
  const node = under(8192, startArgs('empty'));
  await node.listening();
  const maps = readFileSync(`/proc/${node.child.pid}/maps`, 'utf8');
  for (const [line, from, to] of maps.matchAll(/^(\w+)-(\w+).*/gm)) {
    if (!line.endsWith('coterie.mdb')) idleBytes += Number(BigInt(`0x${to}`) - BigInt(`0x${from}`));
  }
  await node.end();
});

limited.after(async () => {
  await Promise.all(launched.map((each) => each.end('SIGKILL')));
  rmSync(dir, { recursive: true, force: true });
});

onLinux('a full map refuses puts with its reason, takes deletes, and loses nothing', async () => {
  const node = under(864, startArgs('full'));
  await using db = await clientOf(node);
  const { count, error } = await fill(db);
  assert.equal(error.code, 'INSUFFICIENT_STORAGE', node.log());
  assert.match(error.message, /address space .*ulimit -v/);
  assert.ok(count > 128, `${count} puts`);
  assert.match(
    (await db.status()).notes.join(),
    /the address space of .* is full.*still accepts deletes/,
  );
  await eventually('it is logged', () => /"disk.low".*"address space"/.test(node.log()));
  for (let at = 0; at < 10; at++) await db.delete(`k${at}`, { dw: 1 });
  await eventually('puts resume', () => db.put('more', valueOf(0)).then(Boolean, () => false));
  assert.equal(await node.end(), 0);

  const { size } = statSync(fileOf('full'));
  await ends(under(384, ['verify', join(dir, 'full')]), 0);
  assert.match(await ends(under(416, ['compact', join(dir, 'full')]), 3), /copy.*address space/);
  assert.equal(statSync(fileOf('full')).size, size);
  await ends(under(640, ['compact', join(dir, 'full')]), 0);

  // The file now takes more than the half that a node would map.
  await using tighter = await clientOf(under(352, startArgs('full')));
  await assert.rejects(tighter.put('last', valueOf(0)), { code: 'INSUFFICIENT_STORAGE' });
  await tighter.delete('more', { dw: 1 });
  assert.equal(await launched.at(-1).end(), 0);

  await using raised = await clientOf(under(2048, startArgs('full')));
  await raised.put('last', valueOf(0));
  for (let at = 10; at < count; at++) {
    assert.ok(valueOf(at).equals((await raised.get(`k${at}`)).values[0]));
  }
  await launched.at(-1).end();
});

onLinux('without a floor, the node stops with the reason and is not aborted', async () => {
  const node = under(384, [...startArgs('no-floor'), '--replica-free-bytes-min=0']);
  await using db = await clientOf(node);
  await Promise.race([fill(db), node.exited]);
  assert.equal((await node.exited)[1], null);
  assert.match(node.log(), /has filled its .* of address space/);
});

onLinux(
  'a file that does not fit is refused by every command, and is not called damaged',
  async () => {
    truncateSync(fileOf('empty'), 1024 * MiB);
    const offline = ['verify', 'compact'].map((command) => [command, join(dir, 'empty')]);
    for (const args of [startArgs('empty'), ...offline]) {
      const command = under(512, args);
      await assert.rejects(
        command.listening(),
        /exited with 3: .*cannot be used: .*address space/s,
      );
    }
  },
);

onLinux('a script without address space gets an error or runs, and the node goes on', async () => {
  const node = under(512, [
    ...startArgs('scripts'),
    '--redis=127.0.0.1:0',
    '--suspicion-down-after-ms=60000',
  ]);
  await using db = await clientOf(node);
  using redis = respClient((await db.status()).redis.url);
  const replies = await redis.pipeline(['EVAL return(1) 0', 'EVAL return(1) 1 k', 'INCR k']);
  // How much WebAssembly reserves depends on the processor and the version of Node.js.
  for (const reply of replies.slice(0, 2)) assert.match(reply, /^:1$|^-ERR .*ulimit -v/);
  assert.equal(replies[2], ':1');
  await node.end();
});

limited.run();
