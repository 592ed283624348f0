/** Nodes in processes of their own, with the default timeouts and the values that mixes read. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '../../src/client/index.ts';
import { eventually } from '../eventually.ts';
import { launch } from '../launch.ts';
import { isSettled } from '../release/build.ts';
import { STRONG } from './mixes.ts';
import { storeValues } from './run-mix.ts';

/** `options` are those of `launch`. */
export const startServers = async (count, flags = [], options = {}) => {
  const dir = mkdtempSync(join(tmpdir(), 'coterie-load-'));
  const ids = Array.from({ length: count }, (_, at) => `n${at + 1}`);
  const processes = [];
  const servers = [];
  const end = async () => {
    await Promise.all(processes.map((each) => each.end('SIGKILL')));
    rmSync(dir, { recursive: true, force: true });
  };
  try {
    for (const id of ids) {
      const args = `start --id ${id} --bootstrap ${ids} --partitions 32 --strong ${STRONG}
        --listen 127.0.0.1:0 --redis 127.0.0.1:0 --admin off`.split(/\s+/);
      const seeds = servers.map(({ url }) => `--seed=${url}`);
      const own = [`--data=${join(dir, id)}`, ...seeds, ...flags];
      processes.push(launch([...args, ...own], { execArgv: [], settings: {}, ...options }));
      servers.push(await processes.at(-1).listening());
    }
    for (const { url } of servers) {
      await using db = connect(url, { addresses: 'given', timeoutMs: 30_000 });
      await eventually('a settled cluster', async () => isSettled(await db.status()));
      await db.get(`${STRONG}ready`);
    }
    await storeValues(servers[0]);
  } catch (error) {
    await end();
    throw error;
  }
  return { servers, processes, end };
};
