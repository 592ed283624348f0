/** A Redis client that fails over between nodes. */
import { Redis } from 'ioredis';
import type { RedisOptions } from 'ioredis';

type Retries = Pick<RedisOptions, 'autoResendUnfulfilledCommands' | 'commandTimeout'>;

/**
 * Starts at the first of `urls`, and has the timeouts that the manual recommends. Connection errors
 * are ignored, since the commands that they fail report them.
 */
export const sentinelClientOf = (urls: readonly string[], retries: Retries = {}): Redis =>
  new Redis({
    name: 'coterie',
    sentinels: urls.map((url) => ({
      host: new URL(url).hostname,
      port: Number(new URL(url).port),
    })),
    sentinelCommandTimeout: 1000,
    socketTimeout: 6000,
    ...retries,
  }).on('error', () => undefined);
