/** Runs the manual's program and commands for pm2, with only the ports replaced. Needs the registry. */
import * as assert from 'node:assert/strict';
import { exec } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { linkCoterie } from '../doc-programs.ts';
import { eventually } from '../eventually.ts';
import { cli } from '../live/harness.ts';
import { ROOT } from '../release/build.ts';
import { inScratch } from '../release/scratch.ts';
import { suite } from '../suite.ts';
import { startLoad } from '../upgrade/workloads.ts';

const pm2 = suite('under pm2');
const manual = readFileSync(join(ROOT, 'src/docs/guides/embedding.md'), 'utf8');
const [, program, start, reload] = /With pm2.*?```js\n(.*?)```.*?```sh\n(.*?)\n(.*?)\n/s.exec(
  manual,
);

pm2('two reloads of three workers fail no request', () =>
  inScratch(async (cwd) => {
    const PATH = `${join(cwd, 'node_modules/.bin')}:${process.env.PATH}`;
    // Without this file and this variable, pm2 asks its makers for the newest version.
    writeFileSync(join(cwd, 'touch'), '');
    const env = { ...process.env, PATH, PM2_HOME: cwd, PM2_DISABLE_VERSION_CHECK: 'true' };
    const run = async (line) => (await promisify(exec)(line, { cwd, env })).stdout;
    const ports = await freePorts(4);
    writeFileSync(join(cwd, 'package.json'), '{"private": true}');
    writeFileSync(
      join(cwd, 'app.mjs'),
      program.replaceAll(/\b[78]40(\d)\b/g, (_, at) => ports[at]),
    );
    await run('npm install --ignore-scripts --no-audit --no-fund pm2@7.1.5');
    linkCoterie(cwd);
    const visit = () =>
      new Promise((resolve, reject) => {
        get(`http://127.0.0.1:${ports[0]}`, { agent: false }, resolve).on('error', reject);
      }).then(text);
    const untilSafe = async () => {
      const { code, stderr } = await cli(['status', '--wait', '2m'], `ws://127.0.0.1:${ports[1]}`);
      assert.equal(code, 0, stderr);
    };
    const pids = new Set();
    try {
      await run(start);
      await untilSafe();
      await eventually('it serves', async () => (await visit()) === '1');
      const step = async (count) => assert.equal(await visit(), `${count + 1}`);
      const load = startLoad([{ step }], 30);
      for (let reloads = 0; reloads < 2; reloads++) {
        await run(reload);
        await untilSafe();
        await load.advanced();
        for (const { pid } of JSON.parse(await run('pm2 jlist'))) pids.add(pid);
      }
      await load.stop();
      assert.equal(pids.size, 6);
    } finally {
      await run('pm2 kill');
    }
  }),
);

pm2.run();
