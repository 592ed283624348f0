/** What the build does to the client's bundles must change nothing that they do. */
import * as assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { getMachine } from '../../actors/get.ts';
import { chartSource } from '../../src/build/chart-source.ts';
import { PRIVATE_NAMES } from '../../src/build/private-names.ts';
import { assign, setup } from '../../src/client/small-xstate.ts';
import { chartOf } from '../../src/host/chart.ts';
import { suite } from '../suite.ts';

const bundle = suite('the bundles of the client');
const ROOT = new URL('../../../', import.meta.url);
const read = (path) => readFileSync(new URL(path, ROOT), 'utf8');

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

bundle('no shortened name is known to programs, nodes, stored values or adapters', () => {
  const filesIn = (folder) =>
    readdirSync(new URL(folder, ROOT), { recursive: true })
      .filter((name) => /\.(md|ts)$/.test(name))
      .map((name) => `${folder}/${name}`);
  const quoted = filesIn('src/docs')
    .filter((path) => !/contributing|architecture/.test(path))
    .flatMap((path) => read(path).match(/`[\w.]+[`(]/g) ?? []);
  const open = [
    'keyv',
    'express-session',
    'ordered-writes',
    'api/options',
    'api/values',
    'transport/events',
  ];
  const sources = [
    ...open.map((name) => `src/client/${name}.ts`),
    ...filesIn('src/client/datatypes'),
  ];
  const properties = [...sources, 'src/wire/protocol.cddl'].flatMap(
    (path) => read(path).match(/(?<!\.)\.\w+|(?:readonly|\?) \w+/g) ?? [],
  );
  const known = new Set([...quoted, ...properties].join().match(/\w+/g));
  assert.ok(['contextText', 'stopsAtError', 'readFirst'].every((name) => known.has(name)));
  assert.deepEqual(
    PRIVATE_NAMES.filter((name) => known.has(name)),
    [],
  );
});

bundle.run();
