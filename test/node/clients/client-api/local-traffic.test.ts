/** The rows of in-process clients in `coterie clients`. */
import * as assert from 'node:assert/strict';
import {
  LocalTraffic,
  localIdentity,
} from '../../../../src/node/clients/client-api/local-traffic.ts';
import { suite } from '../../../suite.ts';

const test = suite('the traffic of in-process clients');

test('has a bounded number of rows, counts every request, and drops idle rows', () => {
  let nowMs = 0;
  const listed = new Set();
  const local = new LocalTraffic({ monotonicMs: () => nowMs }, listed);
  const request = (name) => (local.of(localIdentity(name)).requests += 1);
  const rows = () => [...listed].map(({ identity, traffic }) => [identity.name, traffic.requests]);
  for (let at = 0; at < 1000; at++) request(`job-${at}`);
  assert.deepEqual([listed.size, rows().at(-1)], [101, ['(others)', 900]]);
  nowMs = 30_000;
  request('job-7');
  nowMs = 60_000;
  local.forgetIdle();
  request('job-8');
  assert.deepEqual(Object.fromEntries(rows()), { 'job-7': 2, 'job-8': 1 });
});

test.run();
