/** Asks a simulated node through the wire codec, as a client with a socket does. */
import * as assert from 'node:assert/strict';
import { CoterieError } from '../../src/core/base/errors.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { partsIn } from '../../src/wire/client-messages.ts';
import { decodeServerReply, encodeServerReply, failedReply } from '../../src/wire/reply-codec.ts';
import { decodeClientRequest } from '../../src/wire/request-decoder.ts';
import { encodeClientRequest } from '../../src/wire/request-encoder.ts';

const ID = 1;

/**
 * Like `world.ask`, but the node and `reply` get only what the frames carry. `config` has the
 * settings in which the nodes differ from the defaults.
 */
export const askOverWire = (world, host, request, reply, config = {}) => {
  const hear = (answer) => {
    const got = received(answer);
    for (const each of got.type === 'parts' ? partsIn(got) : [got]) reply(each);
  };
  const decoded = decodedBy({ ...DEFAULT_CONFIG, ...config }, encodeClientRequest(ID, request));
  if (decoded.type === 'request') world.ask(host, decoded.request, hear);
  else world.clock.schedule(() => hear(failedReply(decoded.error)), 0);
};

const decodedBy = (config, frame) => {
  const frameBytesMax = config.links.clientFrameBytesMax;
  if (frame.length <= frameBytesMax) return decodeClientRequest(frame, config);
  const message = `a request must be at most ${frameBytesMax} bytes, found ${frame.length}`;
  return { type: 'bad', error: new CoterieError('VALUE_TOO_LARGE', message, { frameBytesMax }) };
};

const received = (sent) => {
  const { type, reason, reply } = decodeServerReply(encodeServerReply(ID, sent));
  assert.equal(type, 'reply', reason);
  const { watch } = sent;
  if (watch === undefined) return reply;
  const next = (hear) => watch.next((batch) => hear(received(batch)));
  return { ...reply, watch: { next, cancel: () => watch.cancel() } };
};
