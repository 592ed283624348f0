/** The commands of maps, which Redis calls hashes. */
import { byteString, bytesOfString } from '../../base/ids.ts';
import type { Draft } from '../draft.ts';
import { CommandError, OK } from '../results.ts';
import { scanned } from './scans.ts';
import {
  arrayOf,
  bounded,
  flagOf,
  integerOf,
  namesOf,
  ofCollections,
  reading,
  writing,
  wrongArity,
} from './spec.ts';
import type { Args, CommandSpecs } from './spec.ts';

/** Returns how many fields were new. */
const setFields = (draft: Draft, args: Args, command: string): bigint => {
  if (args.length % 2 !== 0) throw new CommandError(wrongArity(command));
  const pairs: [string, Uint8Array][] = [];
  for (let at = 0; at < args.length; at += 2) pairs.push([byteString(args[at]!), args[at + 1]!]);
  return BigInt(draft.setFields(pairs));
};

const fieldOf = (draft: Draft, name: Uint8Array): Uint8Array | null =>
  draft.field(byteString(name)) ?? null;

export const MAP_COMMANDS: CommandSpecs = {
  hget: reading(1, (draft, [name]) => fieldOf(draft, name!)),
  hmget: reading({ atLeast: 1 }, (draft, names) =>
    bounded(draft, arrayOf(names.map((it) => fieldOf(draft, it)))),
  ),
  hexists: reading(1, (draft, [name]) => flagOf(fieldOf(draft, name!) !== null)),
  hlen: reading(0, (draft) => BigInt(draft.count('map'))),
  hkeys: reading(0, (draft) => arrayOf(draft.names('map').map(bytesOfString))),
  hvals: reading(0, (draft) => arrayOf(draft.pairs().map(([, value]) => value))),
  hgetall: reading(0, (draft) => ({ type: 'map', items: draft.pairs().flat() })),
  hscan: reading({ atLeast: 1 }, (draft, args) => scanned(draft, args, 'map')),
  hset: writing({ atLeast: 2 }, (draft, args) => setFields(draft, args, 'hset')),
  hmset: writing({ atLeast: 2 }, (draft, args) => {
    setFields(draft, args, 'hmset');
    return OK;
  }),
  hsetnx: writing(2, (draft, args) =>
    fieldOf(draft, args[0]!) === null ? setFields(draft, args, 'hsetnx') : 0n,
  ),
  hdel: writing({ atLeast: 1 }, (draft, names) => BigInt(draft.removeFields(namesOf(names)))),
  hincrby: writing(2, (draft, [name, by]) =>
    draft.incrementField(byteString(name!), integerOf(by!)),
  ),
  ...ofCollections({
    hstrlen: reading(1, (draft, [name]) => BigInt(fieldOf(draft, name!)?.length ?? 0)),
  }),
};
