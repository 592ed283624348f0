/** When overload counts as sustained. */
import * as assert from 'node:assert/strict';
import { OverloadReport } from '../../../../src/node/runtime/telemetry/overload-report.ts';
import { suite } from '../../../suite.ts';

const reports = suite('the report of overload');

/** Each character is a second: `r` rejects ten requests, `q` has a queue, and `_` is a stall. */
const after = (seconds) => {
  let [nowMs, rejected] = [0, 0];
  const logged = [];
  const trace = { log: (_, event) => logged.push(event) };
  const report = new OverloadReport({ self: 'n1', clock: { monotonicMs: () => nowMs }, trace });
  for (const second of seconds) {
    nowMs += 1000;
    if (second === 'r') rejected += 10;
    if (second !== '_') report.sample(rejected, Number(second === 'q'));
  }
  return [(report.note() || '').split('. ')[0], ...logged];
};

reports('bursts raise nothing, even around a stall', () => {
  for (const seconds of ['rrrr', 'qqq..qqq..qqq', 'rrr...........rrr', 'r________r'])
    assert.deepEqual(after(seconds), ['']);
});

reports('lasting rejections or queues are noted for a minute, and logged once a minute', () => {
  const line = 'node.overloaded';
  assert.deepEqual(after('rr...r'), [
    'n1 has been overloaded for 5 s (30 requests rejected)',
    line,
  ]);
  assert.deepEqual(after('qqqqqq...'), [
    'n1 was overloaded for 5 s, until 3 s ago (requests queued)',
    line,
  ]);
  assert.deepEqual(after('r'.repeat(70) + '.'.repeat(60)), ['', line, line]);
});

reports.run();
