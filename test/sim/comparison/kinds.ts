/** The table of the kinds of call. */
import { CLIENT_KINDS } from './client-kinds.ts';
import type { Kind } from './kind.ts';
import { OVERLAPPING_KINDS } from './overlapping-kinds.ts';
import { REDIS_KINDS } from './redis-kinds.ts';
import { STORE_KINDS } from './store-kinds.ts';

export const KINDS: Record<string, Kind> = {
  ...CLIENT_KINDS,
  ...STORE_KINDS,
  ...REDIS_KINDS,
  ...OVERLAPPING_KINDS,
};

const MIB = 'x'.repeat(2 ** 20);

/** Each of 100 clients gets a value of 1 MiB three times. This kind runs only by itself. */
export const CROWD: Record<string, Kind> = {
  'three gets of 1 MiB': {
    keys: () => [],
    prepare: async ({ db, connect }, _, index) => {
      await db.set(`large:${index}`, MIB);
      const client = connect();
      await client.get('connected');
      return { client, key: `large:${index}` };
    },
    call: async (_app, _name, { client, key }) => {
      const lengths = [];
      while (lengths.length < 3) lengths.push((await client.get(key)).bytes()?.length);
      return lengths;
    },
    result: [MIB.length, MIB.length, MIB.length],
    startsMs: Array.from({ length: 100 }, () => 0),
  },
};
