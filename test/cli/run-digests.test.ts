import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { RunDigests } from '../../src/cli/run/run-digests.ts';
import { PeerClocks } from '../../src/node/cluster/peers/peer-clocks.ts';
import { runSeed } from '../../src/sim/runner/run.ts';
import { suite } from '../suite.ts';

const test = suite('the digests of a simulated run');

const run = (digest = nodeDigest) => {
  const digests = new RunDigests();
  const small = { seed: 2, nodes: 3, operations: 5, faults: 'none' };
  return digests.finish(runSeed({ ...small, digest, observe: digests.observe }));
};

const usual = run();

const assertOnlyBytesDiffer = ({ transcript, bytes }) => {
  assert.equal(transcript, usual.transcript);
  assert.notEqual(bytes, usual.bytes);
};

test('are the same in each run', () => assert.deepEqual(run(), usual));

test('show a changed field of a message that changes no outcome', () => {
  const { answerTo } = PeerClocks.prototype;
  PeerClocks.prototype.answerTo = function (ping) {
    return { wallMs: 0, ...answerTo.call(this, ping) };
  };
  try {
    assertOnlyBytesDiffer(run());
  } finally {
    PeerClocks.prototype.answerTo = answerTo;
  }
});

test('show other checksums on disk', () => {
  assertOnlyBytesDiffer(run({ ...nodeDigest, crc32: (bytes) => ~nodeDigest.crc32(bytes) >>> 0 }));
});

test.run();
