/** A restore that ends with 0 has put every key on the disks of W owners (RULES C13). */
import * as assert from 'node:assert/strict';
import { appendFileSync, cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { encodeEntries } from '../../src/core/backup/backup.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { eventually } from '../eventually.ts';
import { DEFAULT_DETECTION } from '../launch.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { LiveCluster, cli } from './harness.ts';

const restores = suite('restores');
const dir = mkdtempSync(join(tmpdir(), 'coterie-restore-'));
restores.after(() => rmSync(dir, { recursive: true, force: true }));

const KEYS = Array.from({ length: 300 }, (_, i) => `k${i}`);
const folder = join(dir, 'backup');

const withNode = async (body, options = {}) => {
  await using node = await startNode({ partitions: 16, ...options });
  await body(node, node.client());
};

const withCluster = async (count, body, flags = []) => {
  const cluster = await LiveCluster.start(count, ['--partitions', '8', ...flags]);
  try {
    await body(cluster);
  } finally {
    await cluster.end();
  }
};

/** The keys that a read at `url` does not find. */
const absentAt = async (url, options) => {
  const db = connect(url, { addresses: 'given' });
  try {
    const read = await Promise.all(KEYS.map((key) => db.get(key, options)));
    return KEYS.filter((key, at) => read[at].text() !== `of ${key}`);
  } finally {
    await db.close();
  }
};

restores.before(() =>
  withNode(async (node, db) => {
    await Promise.all(KEYS.map((key) => db.put(key, `of ${key}`)));
    assert.equal((await cli(['backup', folder], node.url)).code, 0);
  }),
);

restores('with two of three nodes down it fails, names them, and can be run again', () =>
  withCluster(3, async (cluster) => {
    await cluster.kill('n2', 'n3');
    const failed = await cli(['restore', folder, '--timeout', '1500'], cluster.urlOf('n1'));
    assert.equal(failed.code, 4, failed.stdout);
    assert.match(
      failed.stderr,
      /0 of 300 records merged so far\. Run the command again with --yes/,
    );
    assert.match(failed.stderr, /n2 \(.*n3 \(/);

    await Promise.all([cluster.startNode('n2'), cluster.startNode('n3')]);
    const { code, stderr } = await cli(['restore', folder, '--yes'], cluster.urlOf('n1'));
    assert.equal(code, 0, stderr);
    await cluster.kill('n1');
    assert.deepEqual(await absentAt(cluster.urlOf('n2'), { r: 2, strict: true }), []);
  }),
);

restores('a frozen owner is passed over, and status --wait ends only once it has caught up', () =>
  withCluster(
    3,
    async (cluster) => {
      const url = cluster.urlOf('n1');
      cluster.signal('n3', 'SIGSTOP');
      const { code, stdout, stderr } = await cli(['restore', folder, '--json'], url);
      cluster.signal('n3', 'SIGCONT');
      assert.equal(code, 0, stderr);
      assert.match(stderr, /could not check whether the cluster holds keys/);
      const { records, missed } = JSON.parse(stdout);
      assert.equal(records, 300);
      assert.deepEqual(
        missed.map((each) => [each.node, each.records]),
        [['n3', 300]],
      );
      assert.equal((await cli(['status', '--wait', '1m'], url)).code, 0);
      await cluster.kill('n1', 'n2');
      assert.deepEqual(await absentAt(cluster.urlOf('n3'), { r: 1 }), []);
    },
    DEFAULT_DETECTION,
  ),
);

restores('one full disk of three is named, and two fail the restore', () =>
  withCluster(3, async (cluster) => {
    const fillUp = async (id) => {
      await cluster.stop(id);
      await cluster.startNode(id, 'this-version', ['--replica-free-bytes-min', '1024GiB']);
      await cluster.until(({ nodes }) => nodes.every(({ health }) => health === 'healthy'));
    };
    await fillUp('n3');
    const restored = await cli(['restore', folder], cluster.urlOf('n3'));
    assert.equal(restored.code, 0, restored.stderr);
    assert.match(restored.stdout, /\nn3 missed 300 records \(INSUFFICIENT_STORAGE/);
    const { behind } = JSON.parse((await cli(['status', '--json'], cluster.urlOf('n1'))).stdout);
    assert.ok(behind.some(({ node, hasMissedWrites }) => node === 'n3' && hasMissedWrites));
    await fillUp('n2');
    const failed = await cli(
      ['restore', folder, '--yes', '--timeout', '1500'],
      cluster.urlOf('n1'),
    );
    assert.equal(failed.code, 4, failed.stdout);
    assert.match(failed.stderr, /n2 \(INSUFFICIENT_STORAGE.*n3 \(INSUFFICIENT_STORAGE/);
  }),
);

restores('while a node joins, the owners after the next step need the keys too', () =>
  withCluster(
    2,
    async (cluster) => {
      const url = cluster.urlOf('n1');
      await cluster.startStranger('n3');
      const newcomer = connect(cluster.urlOf('n3'), { addresses: 'given' });
      await newcomer.admin('transfers.pause').finally(() => newcomer.close());
      const joined = await cli(['node', 'join', 'n3', '--yes'], url);
      assert.equal(joined.code, 0, joined.stderr);
      await cluster.until(({ transfers }) => transfers.moving > 0);
      await cluster.kill('n3');
      const failed = await cli(['restore', folder, '--timeout', '1500'], url);
      assert.equal(failed.code, 4, failed.stdout);
      assert.match(failed.stderr, /stored the restored records: n3 \(/);
      await cluster.startNode('n3');
      const restored = await cli(['restore', folder, '--yes'], url);
      assert.equal(restored.code, 0, restored.stderr);
    },
    ['--n', '2'],
  ),
);

restores("only the owners of the asked node's site count, and the other site follows", () =>
  withCluster(
    3,
    async (cluster) => {
      await cluster.kill('n2');
      const failed = await cli(['restore', folder, '--timeout', '1500'], cluster.urlOf('n1'));
      assert.equal(failed.code, 4, failed.stdout);
      assert.match(failed.stderr, /stored the restored records: n2 \(/);
      const { code, stdout, stderr } = await cli(['restore', folder, '--yes'], cluster.urlOf('n3'));
      assert.equal(code, 0, stderr);
      assert.match(stdout, /^300 records merged into the site us;.*\n$/);
      const hasAll = async () => (await absentAt(cluster.urlOf('n1'), { r: 1 })).length === 0;
      await eventually('the other site has all keys', hasAll, { everyMs: 1000 });
    },
    ['--bootstrap', 'eu/n1,eu/n2,us/n3'],
  ),
);

restores('strong keys need their majority', async () => {
  const strong = join(dir, 'strong-backup');
  const writeLock = async (node, db) => {
    await db.put('lock:a', 'ann');
    assert.equal((await cli(['backup', strong], node.url)).code, 0);
  };
  await withNode(writeLock, { strong: ['lock:'] });
  await withCluster(
    3,
    async (cluster) => {
      const url = cluster.urlOf('n1');
      assert.equal((await cli(['put', 'lock:b', 'bob', '--timeout', '30s'], url)).code, 0);
      await cluster.kill('n2', 'n3');
      const failed = await cli(['restore', strong, '--yes', '--timeout', '2s'], url);
      assert.equal(failed.code, 4, failed.stderr);
      assert.match(failed.stderr, /no majority: .*n2 \(.*n3 \(/);
      await Promise.all([cluster.startNode('n2'), cluster.startNode('n3')]);
      const restored = await cli(['restore', strong, '--yes'], url);
      assert.equal(restored.code, 0, restored.stderr);
      assert.equal((await cli(['get', 'lock:a'], url)).stdout, 'ann\n');
    },
    ['--strong', 'lock:'],
  );
});

/** A copy of the backup whose manifest `change` has changed. */
const changedCopy = (name, change) => {
  const copy = join(dir, name);
  cpSync(folder, copy, { recursive: true });
  const manifest = JSON.parse(readFileSync(join(copy, 'manifest.json'), 'utf8'));
  change(manifest, copy);
  writeFileSync(join(copy, 'manifest.json'), JSON.stringify(manifest));
  return copy;
};

restores('a partial backup is called that, and restores with 0', () =>
  withNode(async ({ url }) => {
    const copy = changedCopy('partial', (manifest) => {
      manifest.files.splice(14);
      manifest.files[3].complete = false;
    });
    const { code, stdout } = await cli(['restore', copy], url);
    assert.equal(code, 0);
    assert.match(stdout, /holds only 14 of 16 partitions.*\n.*--partial.* in 1 partition\n/);
    const report = JSON.parse((await cli(['restore', copy, '--yes', '--json'], url)).stdout);
    assert.deepEqual([report.incompletePartitions, report.absentPartitions], [[3], [14, 15]]);
    const whole = await cli(['restore', copy, '--partition', '0-2', '--yes'], url);
    assert.doesNotMatch(whole.stdout, /partition/);
  }),
);

restores('a record that cannot be read is named, and stops no other', () =>
  withNode(async ({ url }) => {
    const copy = changedCopy('odd', ({ files: [first] }, path) => {
      const row = { key: keyOfText('odd\x1b[2J'), record: Uint8Array.of(9, 9) };
      appendFileSync(join(path, first.file), encodeEntries([row], nodeDigest.crc32));
      first.records += 1;
    });
    const { code, stdout } = await cli(['restore', copy], url);
    assert.equal(code, 4);
    assert.match(stdout, /^300 of 301 records merged.*\ncannot restore odd\\.*format/);
    assert.ok(!stdout.includes('\x1b'));
    assert.deepEqual(await absentAt(url), []);
  }),
);

restores('a selection merges only its keys, and newer writes are pointed out', () =>
  withNode(async ({ url }, db) => {
    const run = async (...args) => cli(['restore', folder, ...args], url);
    assert.match((await run('--prefix', 'k29', '--key', 'k1')).stdout, /^12 records merged.*\n$/);
    assert.equal((await absentAt(url)).length, 288);
    await db.delete('k290');
    await db.put('k5', 'newer');
    assert.match((await run('--yes')).stdout, /\n2 keys had newer writes.*--overwrite/);
    const none = await run('--prefix', 'x', '--yes');
    assert.deepEqual([none.code, /no key of the backup matches/.test(none.stderr)], [1, true]);
  }),
);

const IN_USE = /nothing was restored, because the cluster holds keys\. .*deleted.*add --yes/;

const FIRST_WRITES = {
  'a counter': ({ url }) => cli(['increment', 'visits'], url),
  'a key of another database': ({ url }) => cli(['set', 'k', 'v', '--db', '9'], url),
  'a row of a group': ({ url }) => cli(['set', 'chat', 'v', '--sort', 'a'], url),
  'a strong key': ({ url }) => cli(['set', 'lock:a', 'v'], url),
};

for (const [name, write] of Object.entries(FIRST_WRITES)) {
  restores(`a cluster that holds ${name} gets the whole backup only with --yes`, () =>
    withNode(
      async (node) => {
        const written = await write(node);
        assert.equal(written.code, 0, written.stderr);
        const refused = await cli(['restore', folder], node.url);
        assert.equal(refused.code, 3, refused.stdout);
        assert.match(refused.stderr, IN_USE);
        assert.deepEqual(await absentAt(node.url), KEYS);
        assert.equal((await cli(['restore', folder, '--yes'], node.url)).code, 0);
        assert.deepEqual(await absentAt(node.url), []);
      },
      { strong: ['lock:'] },
    ),
  );
}

restores('deleted keys need no confirmation, but a selection does once there are keys', () =>
  withNode(async ({ url }, db) => {
    await db.set('trial', 'v');
    await db.delete('trial');
    const first = await cli(['restore', folder, '--json'], url);
    assert.deepEqual([first.code, first.stderr], [0, '']);
    for (const flag of ['--key=k1', '--prefix=k', '--db=0', '--partition=1']) {
      const { code, stderr } = await cli(['restore', folder, flag], url);
      assert.deepEqual([code, IN_USE.test(stderr)], [3, true], flag);
      assert.equal((await cli(['restore', folder, flag, '--yes'], url)).code, 0, flag);
    }
  }),
);

restores('a key on any node is found, also while a third node is frozen', () =>
  withCluster(
    3,
    async (cluster) => {
      assert.equal((await cli(['set', 'only', 'v'], cluster.urlOf('n1'))).code, 0);
      for (const url of cluster.urls) assert.equal((await cli(['restore', folder], url)).code, 3);
      assert.equal((await cli(['restore', folder, '--yes'], cluster.urlOf('n1'))).code, 0);
      cluster.signal('n3', 'SIGSTOP');
      const { code, stderr } = await cli(['restore', folder], cluster.urlOf('n1'));
      assert.equal(code, 3, stderr);
      assert.match(stderr, IN_USE);
    },
    ['--n', '1'],
  ),
);

restores.run();
