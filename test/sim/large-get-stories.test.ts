/** Reads of large values wait for memory without their records (RULES A20). */
import * as assert from 'node:assert/strict';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { keyOfText } from '../../src/core/base/ids.ts';
import { withKnobs } from '../../src/core/base/knobs.ts';
import { rowKey } from '../../src/core/base/row-keys.ts';
import { DEFAULT_SITE } from '../../src/core/ring/sites.ts';
import { suite } from '../suite.ts';
import { until } from './cluster.ts';
import { requestOf, send, typed } from './typed-cluster.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc');

const stories = suite('gets of large values');

const VALUE_BYTES = 200_000;
const READS = 120;
const SORT = keyOfText('row');

const bufferBytes = () => {
  // A collection frees the buffers that the one before has found.
  collect();
  collect();
  return process.memoryUsage().arrayBuffers;
};

const getOf = (key, timeoutMs = 60_000) => ({ type: 'get', key, strict: false, timeoutMs });

const KINDS = {
  gets: { keyOf: (name) => name, requestFor: getOf, valuesIn: (reply) => reply.values },
  'gets of strong keys': {
    keyOf: (name) => `lock:${name}`,
    requestFor: (name) => getOf(`lock:${name}`),
    valuesIn: (reply) => reply.values,
  },
  ranges: {
    keyOf: (name) => rowKey(name, SORT),
    requestFor: (group) => ({
      type: 'range',
      group,
      range: { from: '', reverse: false },
      limit: 1,
      strict: false,
      timeoutMs: 60_000,
    }),
    valuesIn: (reply) => reply.rows[0].values,
  },
};

/** A node that shows one value in 50 ms has been asked for all values, and has read each once. */
const flooded = ({ keyOf, requestFor }, task) =>
  withKnobs({ 'viewer.queuedBytes': 5 * VALUE_BYTES }, () => {
    const strong = [{ prefix: 'lock:', home: DEFAULT_SITE }];
    const cluster = typed({ strong, config: { turnStepsMax: 1000 } });
    const { world, run } = cluster;
    const names = Array.from({ length: READS }, (_, at) => keyOfText(`k${at}`));
    for (const [at, name] of names.entries()) {
      const commands = [{ name: 'set', args: [new Uint8Array(VALUE_BYTES).fill(at)] }];
      assert.equal(run(0, '', { key: keyOf(name), commands }, 100), 'OK');
    }
    run(0, 'set small');
    world.clock.advance(3000);
    const before = bufferBytes();
    world.hosts[0].clock.workMs = 50;
    const sent = names.map((name) => send(world, 0, requestFor(name)));
    world.clock.advance(500);
    task({ ...cluster, names, sent, heldValues: (bufferBytes() - before) / VALUE_BYTES });
  });

for (const [name, kind] of Object.entries(KINDS)) {
  stories(`waiting ${name} hold only a few records, and are all answered`, () =>
    flooded(kind, ({ world, sent, heldValues }) => {
      const answered = sent.filter(({ reply }) => reply !== undefined).length;
      assert.ok(answered < READS / 4, `${answered} have not waited`);
      assert.ok(heldValues < answered + READS / 4, `${heldValues} values are in memory`);
      until(world, 'all replies', () => sent.every(({ reply }) => reply !== undefined));
      for (const [at, { reply }] of sent.entries())
        assert.deepEqual(kind.valuesIn(reply), [new Uint8Array(VALUE_BYTES).fill(at)]);
    }),
  );
}

stories('a small get passes them, and a get whose time ends meanwhile is not read again', () =>
  flooded(KINDS.gets, ({ world, names, sent }) => {
    const hasty = send(world, 0, getOf(names[0], 1000));
    const small = send(world, 0, getOf(requestOf('get').key));
    until(world, 'the small get', () => small.reply !== undefined, 300);
    assert.equal(small.reply.type, 'value');
    assert.equal(sent.at(-1).reply, undefined);
    until(world, 'the hasty get', () => hasty.reply !== undefined);
    assert.deepEqual([hasty.reply.code, hasty.reply.details.outcome], ['TIMEOUT', 'refused']);
  }),
);

stories.run();
