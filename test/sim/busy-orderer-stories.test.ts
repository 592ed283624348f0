/** A node that its own clients flood still orders the puts of other nodes' clients (RULES A27). */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { runSituation } from './comparison/driver.ts';
import { SITUATIONS } from './comparison/situations.ts';

const stories = suite('an orderer in a flood');

stories(
  "a flood of GETs slows neither the deletes nor the gets of another node's client",
  async () => {
    const flood = SITUATIONS['a kept client, a flood of GETs at another node'];
    const figures = await runSituation(flood, 1, /^(delete|put, ifAbsent|a get beside a delete)$/);
    assert.equal(Object.keys(figures).length, 3);
    for (const [kind, { failures, slowestMs }] of Object.entries(figures)) {
      assert.deepEqual(failures, {}, kind);
      assert.ok(slowestMs < (kind.includes('get') ? 100 : 400), `${kind}: ${slowestMs} ms`);
    }
  },
);

stories.run();
