/**
 * No request holds a node, or its memory (RULES A19). Every command and request runs at its largest
 * size, alone and in a pipeline. The test counts work and bytes, and never looks at the time.
 * All sizes are scaled down together with the budget of a turn: see heavy/sizes.ts.
 */
import * as assert from 'node:assert/strict';
import { COMMANDS } from '../../src/core/datatypes/commands/table.ts';
import { CapabilitySet } from '../../src/node/runtime/capability/capability-set.ts';
import { PORT_COMMANDS } from '../../src/redis/commands/table.ts';
import { suite } from '../suite.ts';
import { CASES, LARGE_GROUP, LARGE_KEYS } from './heavy/cases.ts';
import { MeteredCluster, liveBytes } from './heavy/metered-cluster.ts';
import { CONFIG } from './heavy/sizes.ts';

const PIPELINE = 16;

/** Each limit is a factor and the unit that it multiplies. */
const LIMITS = {
  // A turn ends only between slices, which are not scaled. An unsliced large listing would take 17
  // to 100 budgets.
  turnSteps: [16, CONFIG.turnStepsMax],
  turnScripts: [1, 1],
  // Only a reply of over 1 MiB waits for its reader, and that size is not scaled either.
  unreadBytes: [3, CONFIG.clientBufferBytesMax],
  // Unscaled, this is 256 MiB.
  heldBytes: [8, CONFIG.clientBufferBytesMax],
};

const requestTypes = new Set();
const { add } = CapabilitySet.prototype;
CapabilitySet.prototype.add = function (capability) {
  for (const type of Object.keys(capability.requests ?? {})) requestTypes.add(type);
  add.call(this, capability);
};

const cluster = new MeteredCluster();

const prepare = async (...connections) => {
  const clients = [];
  for (const sent of connections) clients.push(await cluster.connect(sent));
  assert.equal((await cluster.run()).error, undefined);
  return clients;
};

const measure = async ({ before, audience = [], send }, count, weighAfter) => {
  const places = [...Array(count).keys()];
  try {
    await prepare(places.flatMap((at) => before?.(at, count) ?? []));
    // A subscriber that leaves 16 of the largest messages unread is cut off.
    for (const client of await prepare(...audience)) client.isPrompt = count > 1;
    await cluster.connect(places.flatMap((at) => send(at, count)));
    // The simulated disks are in memory, so keys that are about to shrink would count as held.
    return await cluster.run(weighAfter, before && weighAfter < Infinity ? liveBytes() : 0);
  } finally {
    await cluster.closeAll();
    await prepare([['DEL', ...places.map((at) => `own:${at}`)]]);
  }
};

const heavy = suite('the largest use of each command and request');

heavy.before(() => prepare(LARGE_KEYS, LARGE_GROUP));

heavy('has a case', () => {
  const names = CASES.map(({ name }) => name);
  const isMissing = (start) => !names.some((name) => `${name} `.startsWith(`${start} `));
  assert.ok(requestTypes.has('get'));
  const missing = [
    ...[...PORT_COMMANDS.keys()].map((name) => name.toUpperCase()),
    ...[...COMMANDS.keys()].flatMap((name) => (PORT_COMMANDS.has(name) ? [] : `operate ${name}`)),
    ...requestTypes,
  ].filter(isMissing);
  assert.deepEqual(missing, [], `add a case to test/sim/heavy/cases.ts for: ${missing}`);
});

for (const each of CASES) {
  heavy(`stays within the limits: ${each.name}`, async () => {
    const alone = await measure(each, 1);
    // Memory is weighed halfway through a pipeline of long work.
    const isLong = alone.steps > LIMITS.turnSteps[0] * CONFIG.turnStepsMax;
    const pipelined = await measure(
      each,
      PIPELINE,
      isLong ? (alone.steps * PIPELINE) / 2 : Infinity,
    );
    for (const { error = '' } of [alone, pipelined]) assert.match(error, each.error ?? /^$/);
    for (const [name, [limit, unit]] of Object.entries(LIMITS)) {
      const [first, second] = [alone, pipelined].map((seen) => Math.ceil(seen[name] / unit));
      const found = `${name}: ${first} × ${unit} alone, and ${second} × in a pipeline`;
      assert.ok(Math.max(first, second) <= limit, `${found}; the limit is ${limit} ×`);
      if (process.env.VERBOSE) console.log(each.name, found);
    }
  });
}

heavy.run();
