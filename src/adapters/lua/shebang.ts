/** The first line that a script may have since Redis 7, such as `#!lua flags=no-writes`. */
import { CommandError } from '../../core/datatypes/results.ts';
import { lineOf } from './replies.ts';

/** Only the first of these flags means anything here. */
const FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'];
const LINE_BYTES_MAX = 1024;

const refusal = (why: string): CommandError => new CommandError(lineOf(`ERR ${why}`));

/** The body keeps the line numbers of the source. Throws CommandError. */
export const parseShebang = (source: string): { body: string; isReadOnly: boolean } => {
  if (!source.startsWith('#!')) return { body: source, isReadOnly: false };
  const end = source.slice(0, LINE_BYTES_MAX).indexOf('\n');
  if (end < 0) throw refusal('Invalid script shebang');
  const [engine, ...options] = source.slice(0, end).trim().split(/\s+/);
  if (engine !== '#!lua') throw refusal(`Unexpected engine in script shebang: ${engine}`);
  const flags = options.flatMap((option) => {
    if (!option.startsWith('flags=')) throw refusal(`Unknown lua shebang option: ${option}`);
    return option === 'flags=' ? [] : option.slice('flags='.length).split(',');
  });
  const unknown = flags.find((flag) => !FLAGS.includes(flag));
  if (unknown !== undefined) throw refusal(`Unexpected flag in script shebang: ${unknown}`);
  return { body: source.slice(end), isReadOnly: flags.includes('no-writes') };
};
