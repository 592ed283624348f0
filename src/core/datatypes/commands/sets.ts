/** The commands of sets. */
import { byteString } from '../../base/ids.ts';
import { mapped } from '../../base/slices.ts';
import { allOf } from './listings.ts';
import { scanned } from './scans.ts';
import { arrayOf, flagOf, lookup, namesOf, reading, writing } from './spec.ts';
import type { CommandSpecs } from './spec.ts';

export const SET_COMMANDS: CommandSpecs = {
  scard: reading(0, (draft) => BigInt(draft.count('set'))),
  smembers: reading(0, (draft) => allOf(draft, 'set', { reply: 'set', hasNames: true })),
  sismember: lookup(1, (draft, [member]) => flagOf(draft.hasMember(byteString(member!)))),
  smismember: lookup({ atLeast: 1 }, function* (draft, members) {
    return arrayOf(yield* mapped(members, (member) => flagOf(draft.hasMember(byteString(member)))));
  }),
  sscan: reading({ atLeast: 1 }, (draft, args) => scanned(draft, args, 'set')),
  sadd: writing({ atLeast: 1 }, function* (draft, members) {
    return BigInt(yield* draft.addMembers(yield* namesOf(members)));
  }),
  srem: writing({ atLeast: 1 }, function* (draft, members) {
    return BigInt(yield* draft.removeMembers(yield* namesOf(members)));
  }),
};
