/** `coterie cluster` that cannot start, or is broken on purpose; nothing is left running. */
import * as assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import type { Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { holderOfDataDirectory } from '../../src/adapters/data-lock.ts';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { eventually } from '../eventually.ts';
import { MAIN, launch } from '../launch.ts';
import { connect } from '../nodes.ts';
import { suite } from '../suite.ts';
import { cli, startCli } from './harness.ts';

const command = suite('coterie cluster');
const NODES = 3;
const TRIES_MAX = 50;

const listening = async (port: number): Promise<Server> => {
  const server = createServer((socket) => socket.destroy());
  server.listen(port, '127.0.0.1');
  await once(server, 'listening');
  return server;
};

const closed = async (servers: readonly Server[]): Promise<void> => {
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
};

/** The first of ports that lie side by side, those of the admin listeners free too. */
const freeBase = async (): Promise<number> => {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const [base] = await freePorts(1);
    const wanted = Array.from({ length: NODES }, (_, i) => [base! + i, base! + 100 + i]).flat();
    const found = await Promise.allSettled(wanted.map((port) => listening(port)));
    await closed(found.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : [])));
    if (found.every(({ status }) => status === 'fulfilled')) return base!;
  }
  throw new Error('no free ports side by side');
};

const argsOf = (data: string, port: number): readonly string[] => {
  const sizes = ['--nodes', String(NODES), '--port', String(port)];
  // With faults allowed, as `npm start` has it, nodes listen to the process that started them.
  return ['cluster', '--data', data, ...sizes, '--allow-faults', '--log-level', 'error', '--json'];
};

command('no two of its nodes are given the same port', async () => {
  const asked = 500;
  const ports = new Set<number>();
  for (let i = 0; i < asked; i++) for (const port of await freePorts(1)) ports.add(port);
  assert.equal(ports.size, asked);
});

command(
  'a second one on the same data and ports fails, naming the node and the holder',
  async () => {
    const data = mkdtempSync(join(tmpdir(), 'coterie-twice-'));
    const port = await freeBase();
    const first = startCli(argsOf(data, port));
    const gone = once(first, 'close');
    first.stderr!.resume();
    try {
      const [line] = (await Promise.race([once(first.stdout!, 'data'), gone])) as [Buffer];
      const { ready, nodes } = JSON.parse(line.toString()) as {
        readonly ready: boolean;
        readonly nodes: readonly { readonly pid: number; readonly url: string }[];
      };
      assert.ok(ready);

      const { code, stdout, stderr } = await cli(argsOf(data, port));
      assert.equal(code, 3, stderr);
      assert.equal(stdout, '', 'it is not said to be ready');
      const [, node, holder] = /node n(\d) ended with exit code 3: .*is in use by .*?(\d+)/.exec(
        stderr.trimEnd().split('\n').at(-1)!,
      )!;
      assert.equal(Number(holder), nodes[Number(node) - 1]!.pid);

      const client = connect(nodes.map(({ url }) => url));
      try {
        await client.put('cart:alice', 'milk');
      } finally {
        await client.close();
      }
    } finally {
      first.kill('SIGTERM');
      await gone;
      rmSync(data, { recursive: true, force: true });
    }
  },
);

command(
  'where one port is taken it fails, naming node and port, and stops the others',
  async () => {
    const data = mkdtempSync(join(tmpdir(), 'coterie-taken-'));
    const port = await freeBase();
    const stranger = await listening(port + 1);
    try {
      const { code, stdout, stderr } = await cli(argsOf(data, port));
      assert.equal(code, 3, stderr);
      assert.equal(stdout, '');
      const said = new RegExp(`node n2 ended with exit code 3: .*EADDRINUSE.*${port + 1}$`);
      assert.match(stderr.trimEnd(), said);
      await closed([await listening(port), await listening(port + 2)]);
    } finally {
      await closed([stranger]);
      rmSync(data, { recursive: true, force: true });
    }
  },
);

command('it fails when its nodes do that nobody asked to end', async () => {
  const data = mkdtempSync(join(tmpdir(), 'coterie-ended-'));
  const cluster = startCli(['cluster', '--data', data, '--nodes', '1', '--port', '0', '--json']);
  const gone = once(cluster, 'close');
  let said = '';
  cluster.stderr!.on('data', (text: Buffer) => (said += text.toString()));
  try {
    const [line] = (await Promise.race([once(cluster.stdout!, 'data'), gone])) as [Buffer];
    const { nodes } = JSON.parse(line.toString()) as { nodes: readonly { pid: number }[] };
    process.kill(nodes[0]!.pid, 'SIGKILL');
    const [code] = (await gone) as [number];
    assert.equal(code, 3, said);
    assert.match(said, /node n1 was ended by SIGKILL/);
  } finally {
    cluster.kill('SIGTERM');
    await gone;
    rmSync(data, { recursive: true, force: true });
  }
});

command('it starts again where a founder has left and a newcomer was never let in', async () => {
  const data = mkdtempSync(join(tmpdir(), 'coterie-again-'));
  try {
    for (const members of [['n1', 'n2'], ['n2']]) {
      const cluster = startCli([
        'cluster',
        '--data',
        data,
        '--nodes',
        '2',
        '--port',
        '0',
        '--json',
      ]);
      const gone = once(cluster, 'close');
      cluster.stderr!.resume();
      try {
        const [line] = (await Promise.race([once(cluster.stdout!, 'data'), gone])) as [Buffer];
        const { nodes } = JSON.parse(line.toString()) as {
          nodes: readonly Record<string, string>[];
        };
        assert.deepEqual(
          nodes.map(({ id }) => id),
          members,
        );
        assert.equal((await cli(['node', 'leave', 'n1', '--yes'], nodes[0]!['url'])).code, 0);
        mkdirSync(join(data, 'n3'), { recursive: true });
      } finally {
        cluster.kill('SIGTERM');
        await gone;
      }
    }
  } finally {
    rmSync(data, { recursive: true, force: true });
  }
});

command('a node that has left ends, and neither a fault nor the next run starts it', async () => {
  const data = mkdtempSync(join(tmpdir(), 'coterie-left-'));
  const args = ['cluster', '--data', data, '--nodes', '1', '--port', '0', '--allow-faults'];
  const withCluster = async (task) => {
    const cluster = launch([...args, '--json'], { stdout: 'pipe' });
    try {
      await task(JSON.parse(await cluster.printed()).nodes);
    } finally {
      assert.equal(await cluster.end(), 0);
    }
  };
  const isRunning = () => holderOfDataDirectory(join(data, 'n1')) !== undefined;
  try {
    await withCluster(async ([{ url }]) => {
      await using client = connect(url);
      await client.put('kept', 'v');
      await client.admin('fault.apply', { fault: { type: 'add', node: 'n2' } });
      await eventually(
        'n2 joins',
        async () => (await cli(['node', 'join', 'n2', '--yes'], url)).code === 0,
      );
      assert.equal((await cli(['node', 'leave', 'n1', '--yes'], url)).code, 0);
      await eventually('n1 ends', () => !isRunning());
    });
    await withCluster(async ([{ id, url }]) => {
      assert.deepEqual([id, isRunning()], ['n2', false]);
      assert.match((await cli(['fault', 'restart', 'n1'], url)).stderr, /n1 has left the cluster/);
      assert.equal((await cli(['get', 'kept'], url)).stdout, 'v\n');
    });
  } finally {
    rmSync(data, { recursive: true, force: true });
  }
});

command('a fault of a process is answered when it has happened, or refused', async () => {
  const data = mkdtempSync(join(tmpdir(), 'coterie-faults-'));
  const args = ['cluster', '--data', data, '--nodes', '3', '--port', '0', '--allow-faults'];
  const cluster = startCli([...args, '--log-level', 'error', '--json']);
  const gone = once(cluster, 'close');
  cluster.stderr!.resume();
  try {
    const [line] = (await Promise.race([once(cluster.stdout!, 'data'), gone])) as [Buffer];
    const { nodes } = JSON.parse(line.toString()) as { nodes: readonly { url: string }[] };
    const fault = (type: string, node: string) => cli(['fault', type, node], nodes[0]!.url);
    const unknown = await fault('kill', 'n77');
    assert.deepEqual([unknown.code, unknown.stdout], [2, ''], unknown.stderr);
    assert.match(
      unknown.stderr,
      /n77 is not a process of this cluster\. Its processes are n1, n2, n3/,
    );
    for (const [type, state] of [
      ['pause', 'paused'],
      ['kill', 'dead'],
      ['kill', 'dead'],
      ['restart', 'starting'],
    ] as const) {
      const { code, stdout, stderr } = await fault(type, 'n2');
      assert.equal(code, 0, stderr);
      assert.match(stdout, new RegExp(`^n2 +${state}$`, 'm'), type);
    }
    await fault('kill', 'n2');
    const old = join(data, 'n2', 'old');
    writeFileSync(old, '');
    assert.equal((await fault('wipe', 'n2')).code, 0);
    assert.ok(!existsSync(old), 'the disk of a dead node is emptied, too');
    // Whoever is to be killed cannot wait for it.
    assert.equal((await fault('kill', 'n1')).code, 0);
  } finally {
    cluster.kill('SIGTERM');
    await gone;
    rmSync(data, { recursive: true, force: true });
  }
});

command('installed, it suggests npx, and says how to restart a node that has exited', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'coterie-exited-'));
  const main = join(cwd, 'node_modules/.bin/coterie');
  mkdirSync(join(main, '..'), { recursive: true });
  symlinkSync(MAIN, main);
  const cluster = launch(['cluster', '--nodes', '2', '--port', '0'], { main, cwd, stdout: 'pipe' });
  let restarted;
  try {
    const banner = await cluster.printed();
    assert.match(banner, /npx coterie set /);
    const [, url, pid] = /n1 +(\S+).*process (\d+)/.exec(banner);
    process.kill(Number(pid), 'SIGKILL');
    const advice = /n1 has exited.*\n +npx coterie (.*)\n.*inspector at (\S+)\n/;
    await eventually('the advice', () => advice.test(cluster.log()));
    const [, args, inspector] = advice.exec(cluster.log());
    assert.equal((await fetch(inspector)).status, 200);
    restarted = launch(args.split(' '), { cwd });
    assert.equal((await restarted.listening()).url, url);
  } finally {
    await Promise.all([restarted?.end(), cluster.end()]);
    rmSync(cwd, { recursive: true, force: true });
  }
});

/** Runs a cluster as if on a terminal, and calls `task` with its process and banner. */
const onTerminal = async (flags, task) => {
  const data = mkdtempSync(join(tmpdir(), 'coterie-terminal-'));
  // The nodes inherit this flag, and must not take their pipe for a terminal.
  const asTerminal = `data:text/javascript,process.stderr.isTTY=process.argv[2]=='cluster'`;
  const args = ['cluster', '--nodes', '2', '--port', '0', '--data', data, ...flags];
  const cluster = launch(args, { stdout: 'pipe', execArgv: ['--import', asTerminal] });
  try {
    await task(cluster, await cluster.printed());
  } finally {
    await cluster.end();
    rmSync(data, { recursive: true, force: true });
  }
};

command('on a terminal it prints no routine lines, unless a log level is given', async () => {
  await onTerminal([], (cluster, banner) => {
    assert.match(banner, /The cluster is ready/);
    assert.doesNotMatch(cluster.log(), /node\.start|peer\.linked/);
  });
  await onTerminal(['--log-level', 'info'], (cluster) =>
    eventually('the whole log', () => /^n2 +info +peer.linked peer=n1$/m.test(cluster.log())),
  );
});

command.run();
