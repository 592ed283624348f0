/** What the stories share. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { hexOf, keyOfText, putId } from '../../src/core/base/ids.ts';
import { withKnobs } from '../../src/core/base/knobs.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import type { Config } from '../../src/node/runtime/config/config.ts';
import type { WriteLogLimits } from '../../src/node/storage/log/write-log.ts';
import { HASTY_LOG, World } from '../../src/sim/world/world.ts';
import type { WorldOptions } from '../../src/sim/world/world.ts';
import type { HandledReply, HandledRequest, PutRequest } from '../../src/wire/client-messages.ts';
import type { PutCommand } from '../../src/wire/peer-messages.ts';

/** Every record in its place with its own commit: there it can be damaged. */
export const NO_LOG: WriteLogLimits = { ...HASTY_LOG, rowBytesMax: 0 };

let lastPut = 0;
// A story file gets the same ids in a batch as alone (test/runner/batch-process.ts).
process.on('testFile', () => (lastPut = 0));

const nextPut = () =>
  putId(hexOf(new Uint8Array([0, 0, 0, 0, 0, 0, ++lastPut >> 8, lastPut & 255])));

/** A simulated cluster, warmed up, and short ways to ask it; each question waits for its answer. */
export const cluster = (
  nodes = 3,
  seed = 1,
  config: Partial<Config> = {},
  founders = nodes,
  zones = 1,
  writeLog: WriteLogLimits = HASTY_LOG,
) => clusterOf({ seed, nodes, founders, zones, config, writeLog });

/** Runs `task` while anti-entropy takes all snapshots, as on a full disk. */
export const withoutStreams = (task) => withKnobs({ 'rebuild.usesStreams': 0 }, task);

/** With `isForming`, the last founder has never run. */
export const clusterOf = ({
  isForming = false,
  ...options
}: Omit<WorldOptions, 'digest'> & { isForming?: boolean }) => {
  const world = new World({ ...options, digest: nodeDigest });
  for (const host of world.hosts.slice(0, isForming ? -1 : undefined)) world.start(host);
  world.clock.advance(3000);
  const ask = (at: number, request: HandledRequest, waitMs = 7000): HandledReply => {
    let answer: HandledReply | undefined;
    world.ask(world.hosts[at]!, request, (reply) => (answer = reply));
    world.clock.advance(waitMs);
    assert.ok(answer !== undefined, 'an answer in time');
    return answer;
  };
  const putOf = (at: number, text: string, change: Partial<PutCommand> = {}): PutRequest => ({
    type: 'put',
    key: keyOfText('k'),
    value: new TextEncoder().encode(text),
    contexts: [],
    putId: nextPut(),
    writtenAt: world.hosts[at]!.clock.wallMs(),
    attempt: 1,
    mode: 'causal',
    strict: false,
    timeoutMs: 3000,
    ...change,
  });
  const put = (at: number, text: string, change: Partial<PutCommand> = {}, waitMs = 7000) =>
    ask(at, putOf(at, text, change), waitMs);
  const get = (at: number, r = 2, key = 'k', waitMs = 7000) => {
    const request = { key: keyOfText(key), r, strict: false, timeoutMs: 3000 };
    const reply = ask(at, { type: 'get', ...request }, waitMs);
    if (reply.type !== 'value') assert.fail(JSON.stringify(reply));
    return { ...reply, texts: reply.values.map((value) => new TextDecoder().decode(value)).sort() };
  };
  return { world, ask, put, putOf, get };
};

/** The error code of a failed reply, else its type. */
export const codeOf = (reply: HandledReply): string =>
  reply.type === 'failed' ? reply.code : reply.type;

/** Deletes are forgotten soon. */
export const REAPING = {
  replica: { ...DEFAULT_CONFIG.replica, retryHorizonMs: 6000, writtenAtAheadMs: 0 },
  reap: {
    ...DEFAULT_CONFIG.reap,
    ...{ scanIntervalMs: 1000, intervalMs: 1000, fenceDelayMs: 1000 },
  },
};

/** Lets time go by until `met`; a minute of it, unless told. Looks every `stepMs`. */
export const until = (
  world: World,
  what: string,
  met: () => boolean,
  msMax = 60_000,
  stepMs = 10,
): void => {
  for (let ms = 0; !met(); ms += stepMs) {
    assert.ok(ms < msMax, `waited in vain: ${what}`);
    world.clock.advance(stepMs);
  }
};
