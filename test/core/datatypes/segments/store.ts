/** Typed states with their segments, in memory. */
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { bytesOfString } from '../../../../src/core/base/ids.ts';
import { applyOperations } from '../../../../src/core/datatypes/operation.ts';
import { CommandError } from '../../../../src/core/datatypes/results.ts';
import { decodeState, encodeState } from '../../../../src/core/datatypes/state-bytes.ts';
import { segmentIdOf } from '../../../../src/core/record/segment-list.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { plain } from '../commands/one-key.ts';

const idOf = (number) => number.toString(16).padStart(16, '0');

/** Its scripts run one command, list the key, and are then stopped, which takes the change back. */
const STOPPING = {
  run: ({ keys, argv: [name, ...args] }, call) => {
    const caller = { isReadOnly: false, charge: () => undefined };
    call([name, ...keys, ...args], caller);
    for (const list of ['hkeys', 'smembers']) call([bytesOfString(list), ...keys], caller);
    throw new CommandError('ERR stopped');
  },
};

/** Applies writes, and passes each state through its binary form. Infinity makes no segments. */
export const storeOf = (inlineBytesMax, replyBytesMax = Infinity, scripts = STOPPING) => {
  const random = randomStream(1, 'picks');
  const stored = new Map();
  const counts = { writes: 0, loads: 0, bytes: 0 };
  const large = { bytesMax: 8 << 20, inlineBytesMax, replyBytesMax };
  const limits = { valueBytesMax: 1000, membersMax: 1e6, resultBytesMax: 4 << 20, large };
  const source = (id) => {
    counts.loads += 1;
    return stored.get(id);
  };
  const sink = (bytes) => {
    const id = segmentIdOf(nodeDigest.md5, bytes);
    counts.bytes += bytes.length;
    stored.set(id, bytes);
    return id;
  };
  const run = (before, writer, lines, nowMs = 1000) => {
    const commands = lines.map(([name, ...args]) => ({
      name,
      args: args.map((arg) => bytesOfString(String(arg))),
    }));
    const write = { nowMs, id: idOf(++counts.writes), writer: idOf(writer), mark: '', limits };
    const operations = [{ commands, stopsAtError: false }];
    const { state, results } = applyOperations(before, operations, write, {
      key: 'k',
      scripts,
      random,
    });
    if (state === before) return { state, results: results[0] };
    const bytes = encodeState(state, sink);
    counts.bytes += bytes.length;
    return { state: decodeState(bytes, source), results: results[0] };
  };
  return {
    counts,
    run,
    after: (state, writer, ...lines) => run(state, writer, lines).state,
    read: (state, ...line) => plain(run(state, 0, [line]).results[0]),
  };
};
