/** The commands of sets. */
import { byteString, bytesOfString } from '../../base/ids.ts';
import { scanned } from './scans.ts';
import { flagOf, namesOf, reading, writing } from './spec.ts';
import type { CommandSpecs } from './spec.ts';

export const SET_COMMANDS: CommandSpecs = {
  scard: reading(0, (draft) => BigInt(draft.count('set'))),
  smembers: reading(0, (draft) => ({ type: 'set', items: draft.names('set').map(bytesOfString) })),
  sismember: reading(1, (draft, [member]) => flagOf(draft.hasMember(byteString(member!)))),
  smismember: reading({ atLeast: 1 }, (draft, members) => ({
    type: 'array',
    items: namesOf(members).map((member) => flagOf(draft.hasMember(member))),
  })),
  sscan: reading({ atLeast: 1 }, (draft, args) => scanned(draft, args, 'set')),
  sadd: writing({ atLeast: 1 }, (draft, members) => BigInt(draft.addMembers(namesOf(members)))),
  srem: writing({ atLeast: 1 }, (draft, members) => BigInt(draft.removeMembers(namesOf(members)))),
};
