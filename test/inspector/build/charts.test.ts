/** What the charts of the machines draw, and the words on them. */
import * as assert from 'node:assert/strict';
import { createActor } from 'xstate';
import { layOutCharts } from '../../../src/inspector/build/charts.ts';
import { MACHINES } from '../../../src/inspector/data/machines.ts';
import { packCharts, unpackCharts } from '../../../src/inspector/data/packed-charts.ts';
import { takenLines } from '../../../src/inspector/data/transitions.ts';
import { translator } from '../../../src/inspector/recorder/translate.ts';
import { suite } from '../../suite.ts';

const drawn = suite('the charts of the machines');
let charts;

drawn.before(async () => {
  charts = await layOutCharts();
});

drawn('every transition that all states share is an arrow from “any state”', () => {
  let checked = 0;
  for (const [name, { root }] of Object.entries(MACHINES)) {
    const { states, edges } = charts[name];
    const shared = new Set(states.filter((state) => state.shared).map(({ id }) => id));
    const drawnTo = edges.filter(({ from }) => shared.has(from)).map(({ to }) => to);
    const targets = [...root.transitions.values()]
      .flat()
      .flatMap(({ target }) => target?.[0] ?? []);
    assert.deepEqual(new Set(drawnTo), new Set(targets.map(({ id }) => id)), name);
    checked += targets.length;
  }
  assert.ok(checked >= 8);
});

drawn('every actor that the node supervises has a chart', () => {
  const actors = Object.keys(MACHINES.node.root.states).filter((name) => name !== 'life');
  assert.deepEqual(
    actors.filter((name) => charts[name] === undefined),
    [],
  );
});

drawn('no chart shows a word that only the code knows', () => {
  const texts = Object.values(charts).flatMap(({ states, edges }) => [
    ...states.flatMap(({ name, handles }) => [name, ...handles]),
    ...edges.map(({ label }) => label ?? ''),
  ]);
  const unknown = /mint|patience|linger|slice|scribe|buri|\b(?:book|life|easy|pressed)\b/i;
  assert.deepEqual(
    texts.filter((text) => unknown.test(text)),
    [],
  );
});

drawn('the page gets the same words and arrows, with each position within a pixel', () => {
  const unpacked = unpackCharts(packCharts(charts));
  const contentOf = ({ states, edges }) => [
    states.map((it) => [it.name, it.handles, it.compound, it.initial, it.shared || it.path]),
    edges.map(({ from, to, label }) => [
      label,
      [from, to].map((end) => states.findIndex(({ id }) => id === end)),
    ]),
  ];
  const positionsOf = ({ states, edges }) => [
    ...states.flatMap(({ x, y, width, height }) => [x, y, x + width, y + height]),
    ...edges.flatMap(({ points, labelX = 0, labelY = 0 }) => [...points.flat(), labelX, labelY]),
  ];
  for (const [name, chart] of Object.entries(charts)) {
    assert.deepEqual(contentOf(unpacked[name]), contentOf(chart));
    const found = positionsOf(unpacked[name]);
    assert.ok(
      positionsOf(chart).every((px, at) => Math.abs(px - found[at]) <= 1),
      name,
    );
  }
});

drawn('only the transition that was taken is lit, also where several share an arrow', () => {
  const chart = unpackCharts(packCharts(charts)).writeBuffer;
  let [waiting, last, fireTimer] = ['nothing'];
  const ports = {
    waiting: () => waiting,
    isWorthGrouping: () => false,
    flushAfterMs: () => 1,
    commit() {},
    committed() {},
  };
  const actor = createActor(MACHINES.writeBuffer, {
    input: { ports },
    clock: { setTimeout: (task) => (fireTimer = task), clearTimeout() {} },
    inspect: translator((happening) => (last = happening)),
  }).start();
  const lit = () =>
    chart.edges.flatMap((edge) =>
      (takenLines(chart, edge, last.taken) ?? []).map((at) => edge.label.split('\n')[at]),
    );
  actor.send({ type: 'buffer.filled' });
  fireTimer();
  assert.deepEqual(lit(), ['after flushInterval']);
  waiting = 'writes';
  actor.send({ type: 'commit.done' });
  assert.deepEqual(lit(), ['commit.done', '[writes buffered]']);
  actor.send({ type: 'buffer.full' });
  assert.deepEqual(lit(), ['buffer.full']);
});

drawn.run();
