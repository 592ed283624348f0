/** What the build does to the client's bundles must change nothing that they do. */
import * as assert from 'node:assert/strict';
import { getMachine } from '../../actors/get.ts';
import { chartSource } from '../../src/build/chart-source.ts';
import { assign, setup } from '../../src/client/small-xstate.ts';
import { chartOf } from '../../src/host/chart.ts';
import { suite } from '../suite.ts';

const bundle = suite('the bundles of the client');

const dropUndefined = (item, seen = new Set()) => {
  if (typeof item !== 'object' || seen.has(item)) return;
  seen.add(item);
  for (const [name, value] of item instanceof Map ? item : Object.entries(item)) {
    if (value === undefined) delete item[name];
    else dropUndefined(value, seen);
  }
};

bundle('the printed chart of a get is the one that nodes run', async () => {
  const chart = chartOf(getMachine);
  const source = `export default ${chartSource(getMachine, chart)}`;
  const printed = await import(`data:text/javascript,${encodeURIComponent(source)}`);
  const { config, implementations } = getMachine;
  const actions = Object.entries(implementations.actions).map(([name, call]) => [
    name,
    call.assignment ? assign(call.assignment) : call,
  ]);
  const { createMachine } = setup({ ...implementations, actions: Object.fromEntries(actions) });
  dropUndefined(chart);
  assert.deepEqual(printed.default(createMachine(config)), chart);
});

bundle.run();
