/** What others can cause at will does not fill the log. */
import * as assert from 'node:assert/strict';
import { rateLimited, rateLimitedTrace } from '../../../../src/node/runtime/telemetry/log-rate.ts';
import type { TraceFacts } from '../../../../src/ports/trace.ts';
import { suite } from '../../../suite.ts';

const lines = suite('rare lines of the log');

const log = () => {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs };
  const said: (TraceFacts | undefined)[] = [];
  const trace = rateLimitedTrace({ log: (_level, _event, facts) => said.push(facts) }, clock);
  return { clock, said, trace, pass: (ms: number) => void (nowMs += ms) };
};

lines('of each event 100 are told at once, then 100 a minute and how many were not', () => {
  const { said, trace, pass } = log();
  for (let i = 0; i < 1000; i++) trace.log('warn', 'peer.refused', { peer: 'x' });
  assert.equal(said.length, 100);
  trace.log('info', 'peer.linked', { peer: 'n2' });
  assert.deepEqual(said.at(-1), { peer: 'n2' }, 'another event has its own');
  pass(60_000);
  for (let i = 0; i < 1000; i++) trace.log('warn', 'peer.refused', { peer: 'x' });
  assert.equal(said.length, 201);
  assert.deepEqual(said[101], { peer: 'x', unsaid: 900 });
});

lines('what a rarer line stood for is not forgotten with it', () => {
  const { clock, said, trace, pass } = log();
  const limited = rateLimited(10, clock);
  const slow = () =>
    limited((unsaid) => trace.log('warn', 'request.slow', { op: 'get', ...unsaid }));
  const all = 60 * 30;
  for (let i = 0; i < all; i++, pass(1000 / 30)) slow();
  pass(60_000);
  slow();
  const told = said.reduce((sum, facts) => sum + 1 + Number(facts?.['unsaid'] ?? 0), 0);
  assert.deepEqual([told, said.length < 250], [all + 1, true]);
});

lines('whoever debugs is told all', () => {
  const { said, trace } = log();
  for (let i = 0; i < 1000; i++) trace.log('debug', 'actor.moved');
  assert.equal(said.length, 1000);
});

lines.run();
