/** One real node with an admin listener, for tests that look at its log, status and metrics. */
import type { Status } from '../../src/index.ts';
import { eventually } from '../eventually.ts';
import { launch } from '../launch.ts';
import { connect } from '../nodes.ts';

export const DEADLINE_MS = 20_000;

/** `stderr`: a file descriptor for its log; by default `logged` reads it. */
export const startLoneNode = async (
  dataDir: string,
  flags: readonly string[] = [],
  stderr: number | 'pipe' = 'pipe',
) => {
  const args = ['start', '--id', 'n1', '--data', dataDir, '--listen', ':0', ...flags];
  const { child, exited, listening, log, end } = launch(args, {
    stderr,
    timeout: 3 * DEADLINE_MS,
    killSignal: 'SIGKILL',
  });
  const started = await listening();
  const url: string = started.url;
  const client = connect(url);
  const page = (path: string) => fetch(new URL(path, started.inspector));
  return {
    child,
    exited,
    url,
    client,
    page,
    status: async () => (await client.status()) as unknown as Status,
    logged: (event: string) => eventually(`${event} is logged`, () => log().includes(`"${event}"`)),
    /** The value of the first series that begins with `name`. */
    metric: async (name: string) => {
      const lines = (await (await page('/metrics')).text()).split('\n');
      const series = lines.find((line) => line.startsWith(name));
      return Number(series?.split(' ').at(-1));
    },
    [Symbol.asyncDispose]: async () => {
      await client.close('now');
      await end('SIGKILL');
    },
  };
};
