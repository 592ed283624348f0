/** An operator can see which version a node runs. */
import * as assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { cli } from './harness.ts';

const versions = suite('the version of the package');
const { version } = JSON.parse(readFileSync('package.json', 'utf8'));

versions("is in the log's first line, the status and a metric", async () => {
  const lines = [];
  const logTo = { write: (line) => lines.push(JSON.parse(line)) };
  const options = { admin: '127.0.0.1:0', logTo };
  await using node = await startNode(options);
  assert.equal(lines[0].version, version);
  const { stdout } = await cli(['status', '--every-node'], node.url);
  assert.ok(stdout.includes(`${node.id} runs ${version}\n`), stdout);
  assert.doesNotMatch(stdout, /different versions/);
  const metrics = await (await fetch(new URL('/metrics', node.inspectorUrl))).text();
  assert.equal(/^coterie_build_info\{.*version="(.*?)".* 1$/m.exec(metrics)[1], version);
});

versions.run();
