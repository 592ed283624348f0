/**
 * Background work on one large group: how long each task takes, and how long the nodes keep a
 * client waiting meanwhile. That client pings each node with a status request, which needs only a
 * turn of its event loop and does not make the background work yield.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import type { Status } from '../../src/index.ts';
import type { Nodes } from '../cluster/nodes.ts';
import { rounded } from '../support/numbers.ts';
import { filledCluster, rowAt, sortAt } from './stores.ts';

export const TASKS = ['repair', 'scrub', 'backup', 'move'] as const;
export type Task = (typeof TASKS)[number];

export type TaskRow = { readonly task: Task; readonly seconds: number; readonly waitMaxMs: number };

type Cluster = {
  readonly root: string;
  readonly rows: number;
  readonly nodes: Nodes;
  /** One for each founder, which talks to no other node. */
  readonly clients: readonly Client[];
};

const CLI = fileURLToPath(new URL('../../src/cli/main.js', import.meta.url));
const GROUP = 'readings';
const LOOK_MS = 100;
const PING_MS = 20;

const statusOf = async (client: Client): Promise<Status> => client.status();

const until = async (isMet: () => Promise<boolean>): Promise<void> => {
  while (!(await isMet())) await pause(LOOK_MS);
};

/** The third node lacks this row, which comes late in every comparison. */
const missingOf = (rows: number): number => rows - 2;

const RUN: Readonly<Record<Task, (cluster: Cluster) => Promise<void>>> = {
  repair: async ({ clients, rows }) => {
    const key = [GROUP, sortAt(missingOf(rows))];
    await clients[2]!.admin('repair.start', {});
    await until(async () => (await clients[2]!.admin('key.explain', { key }))['record'] !== null);
  },
  scrub: async ({ clients: [client] }) => {
    const { rounds } = (await statusOf(client!)).scrub;
    await client!.admin('repair.scrub');
    await until(async () => (await statusOf(client!)).scrub.rounds > rounds);
    const { damaged, miscounted } = (await statusOf(client!)).scrub;
    if (damaged + miscounted > 0) throw new Error('the scrub found damage');
  },
  backup: async ({ root, nodes }) => {
    const args = [CLI, 'backup', join(root, 'backup'), '--url', nodes.addresses[0]!];
    await promisify(execFile)(process.execPath, args);
  },
  /** A new node takes the place of the third, which has to hand the group over. */
  move: async ({ nodes, clients, rows }) => {
    const joining = { type: 'join', node: await nodes.spare(), zone: 'default', weight: 1 };
    await nodes.listening(3);
    // It is refused until the first node has heard of the new one.
    await until(() => nodes.change(joining).then(Boolean, () => false));
    await nodes.change({ type: 'leave', node: 'n3' });
    await until(async () => (await statusOf(clients[0]!)).nodes.every(({ id }) => id !== 'n3'));
    await using newcomer = connect(nodes.addresses[3]!, { addresses: 'given' });
    const { value: last } = await newcomer.range(GROUP, { reverse: true, r: 3 }).next();
    if (Number(Buffer.from(last!.sort)) !== rows - 1) throw new Error('the group did not move');
  },
};

/** The longest that one of `clients` waits for its node while `task` runs, ms. */
const longestWaitDuring = async (
  clients: readonly Client[],
  task: Promise<void>,
): Promise<number> => {
  const state = { isOver: false, waitMaxMs: 0 };
  const ping = async (client: Client): Promise<void> => {
    while (!state.isOver) {
      const beganMs = performance.now();
      // A node that has left answers no more.
      if ((await client.status().catch(() => undefined)) === undefined) return;
      state.waitMaxMs = Math.max(state.waitMaxMs, performance.now() - beganMs);
      await pause(PING_MS);
    }
  };
  const pinging = Promise.all(clients.map(ping));
  await task.finally(() => (state.isOver = true));
  const { waitMaxMs } = state;
  await pinging;
  return waitMaxMs;
};

export const largeGroup = async (
  root: string,
  rows: number,
  tasks: readonly Task[],
): Promise<readonly TaskRow[]> => {
  const nodes = await filledCluster(join(root, 'large'), rows, {
    keyAt: (index) => rowAt(GROUP, index),
    lacks: (dir, index) => dir === 2 && index === missingOf(rows),
  });
  const clients = nodes.addresses.map((address) =>
    connect(address, { addresses: 'given', retriesMax: 0 }),
  );
  try {
    await Promise.all(clients.map(statusOf));
    const found: TaskRow[] = [];
    for (const task of TASKS.filter((each) => tasks.includes(each))) {
      const beganMs = performance.now();
      let seconds = 0;
      const running = RUN[task]({ root, rows, nodes, clients }).then(() => {
        seconds = rounded((performance.now() - beganMs) / 1000, 1);
      });
      const waitMaxMs = Math.round(await longestWaitDuring(clients, running));
      found.push({ task, seconds, waitMaxMs });
      process.stderr.write(`${JSON.stringify(found.at(-1))}\n`);
    }
    return found;
  } finally {
    await Promise.all(clients.map((client) => client.close('now')));
    await nodes.stop();
  }
};
