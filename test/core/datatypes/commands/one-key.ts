/** One key in memory, to which commands are applied one write at a time. */
import { byteString, bytesOfString } from '../../../../src/core/base/ids.ts';
import { applyOperations } from '../../../../src/core/datatypes/operation.ts';
import { EMPTY_STATE } from '../../../../src/core/datatypes/state.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';

/** Bytes as byte strings, a status as `+OK`, an error as `-ERR …`, and any list as an array. */
export const plain = (result) => {
  if (result instanceof Uint8Array) return byteString(result);
  if (result === null || typeof result === 'bigint') return result;
  if ('items' in result) return result.items.map(plain);
  return (result.type === 'error' ? '-' : '+') + result.text;
};

export const oneKey = (environment = {}) => {
  let writes = 0;
  const random = randomStream(1, 'picks');
  const key = {
    state: EMPTY_STATE,
    nowMs: 1_000_000,
    /** The results of one operation, whose commands are lists of words. */
    results: (lines) => {
      const commands = lines.map(([name, ...args]) => ({
        name,
        args: args.map((arg) => bytesOfString(String(arg))),
      }));
      const write = {
        nowMs: key.nowMs,
        id: (++writes).toString(16).padStart(16, '0'),
        writer: '00000000000000a1',
        mark: '',
        limits: { valueBytesMax: 1 << 20, membersMax: 10_000, resultBytesMax: 4 << 20 },
      };
      const operations = [{ commands, stopsAtError: false }];
      const outcome = applyOperations(key.state, operations, write, {
        key: 'k',
        random,
        ...environment,
      });
      key.state = outcome.state;
      return outcome.results[0];
    },
    result: (...words) => key.results([words])[0],
    run: (name, ...args) => plain(key.result(name, ...args)),
  };
  return key;
};
