/** Altered frames against the decoders, as many as a test may take; .ci/run takes a million. */
import * as assert from 'node:assert/strict';
import { encodeCbor } from '../../src/wire/cbor.ts';
import { OPS } from '../../src/wire/client-messages.ts';
import { decodeServerReply } from '../../src/wire/reply-codec.ts';
import { suite } from '../suite.ts';
import { fuzz } from './fuzz.ts';

const decoders = suite('decoders of what others send');

decoders('understand or refuse every altered frame, quickly', () => {
  const { frames, answers, understood } = fuzz(20_000, 1);
  // Else it is not the decoders that are tried, but their first line.
  assert.ok(answers > 120, `${answers} kinds of answers`);
  assert.ok(understood > frames / 100, `${understood} understood`);
});

decoders('refuse a ring with a prefix that is no key', () => {
  const typeWith = (prefixBytes: number): string => {
    const options = { prefixes: [new Uint8Array(prefixBytes)] };
    const nodes = [['n1', 'ws://10.0.0.1:7400', 'healthy']];
    const ring = [OPS['ring-is'], 1, 1, 1, 1, nodes, new Uint8Array(2), options];
    return decodeServerReply(encodeCbor(ring)).type;
  };
  assert.deepEqual([0, 1, 1025].map(typeWith), ['bad', 'reply', 'bad']);
});

decoders.run();
