/**
 * Mixes of ordinary use. A mix has jobs that run at once. Each connection of a job sends `rounds`
 * pipelines, which repeat its `calls` up to `length`.
 */
import { pick, randomStream } from '../../src/sim/runtime/random.ts';

export const STRONG = 'strong:';
export const VALUE_SIZES = [100, 10_000, 100_000, 1_000_000];
/** So many values of each size are stored before a mix begins. */
export const STORED = 20;

export const storedKey = (bytes, at) => `value:${bytes}:${at % STORED}`;
const VALUES = new Map(VALUE_SIZES.map((bytes) => [bytes, Buffer.alloc(bytes, 'v')]));
export const valueOf = (bytes) => VALUES.get(bytes);

export const NIGHTLY_JOBS = {
  'a bulk load': { jobs: [{ connections: 40, length: 1000, calls: ['set', 'incr'] }] },
  'small scripts': { jobs: [{ connections: 50, length: 500, calls: ['script'] }] },
  'an MGET beside slow readers': {
    slowReaders: 5,
    jobs: [
      { connections: 1, rounds: 12, restMs: 1000, length: 2, calls: ['mget', 'incr'], bytes: 1e5 },
    ],
  },
  'a busy program': {
    busyMs: 3000,
    jobs: [{ connections: 12, length: 40, calls: ['get', 'incr'], bytes: 1e6 }],
  },
};

/** What a call costs roughly, in small writes. It only keeps a mix short. */
const COSTS = { get: 0.5, set: 1, incr: 1, script: 2, multi: 2, pop: 2, mget: 5, mset: STORED };
const JOB_COST = 8000;
/** The connections of a job, and the length of their pipelines. */
const SHAPES = [
  [1, 5000],
  [4, 1000],
  [20, 1],
  [20, 100],
  [100, 16],
  [500, 1],
  [500, 8],
];
/** redis.md allows so much for one command of each connection, all together. */
const LOAD_MAX = { keys: 1000, bytes: 16 << 20 };

export const mixOf = (seed) => {
  const random = randomStream(seed, 'mix');
  const count = pick(random, [1, 2]);
  const jobOf = () => {
    const calls = Array.from({ length: 1 + random.integer(3) }, () =>
      pick(random, Object.keys(COSTS)),
    );
    const keys = calls.includes('mget') || calls.includes('mset') ? STORED : 1;
    const sizes = VALUE_SIZES.filter((bytes) => keys * bytes <= 2e6);
    const bytes = calls.some(hasValues) ? pick(random, sizes) : 100;
    const shape = pick(random, SHAPES);
    const restMs = pick(random, [0, 0, 50]);
    const isStrong = random.fraction() < 0.25;
    const weight = isStrong && calls.some((call) => call.endsWith('set')) ? 8 : 1;
    const most = Math.min(LOAD_MAX.keys, LOAD_MAX.bytes / bytes / weight) / keys / count;
    const connections = Math.min(shape[0], Math.max(1, Math.floor(most)));
    const costOf = (call) => COSTS[call] * (hasValues(call) ? 1 + bytes / 30_000 : 1);
    const cost = calls.reduce((sum, call) => sum + costOf(call), 0) / calls.length;
    const total = Math.ceil(JOB_COST / cost / connections);
    const length = Math.min(total, shape[1]);
    const rounds = Math.min(20, Math.floor(total / length));
    const hasOneCounter = random.fraction() < 0.3;
    return { connections, rounds, restMs, length, calls, bytes, isStrong, hasOneCounter };
  };
  return {
    jobs: Array.from({ length: count }, jobOf),
    slowReaders: pick(random, [0, 0, 1, 3]),
    busyMs: pick(random, [0, 0, 300, 1000]),
    isSpread: random.fraction() < 0.5,
  };
};

const hasValues = (call) => /[gs]et/.test(call);
