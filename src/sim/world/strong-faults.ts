/** Faults that aim at the acceptors of strong keys. They strike only in seeds that have such keys. */
import type { Waits } from '../../../actors/epoch-changes.ts';
import { sameBytes } from '../../core/base/bytes.ts';
import { byteString } from '../../core/base/ids.ts';
import type { Fault } from './faults.ts';
import { MOVES } from './moves.ts';
import type { Strike } from './swarm.ts';
import type { Host, World } from './world.ts';

export const STRONG_FAULTS = {
  /** A bit flips in one row of an acceptor. */
  'damaged-vote': {
    perSecondMax: 0.4,
    strike: (world, { where, other }) => {
      const { id, disk } = world.hosts[Math.floor(where * world.hosts.length)]!;
      const rows = disk.platter.range('strong', { limit: Infinity });
      const row = rows[Math.floor(other * rows.length)];
      if (row === undefined) return;
      world.say(`${id}'s strong row ${JSON.stringify(byteString(row.key))} is damaged`);
      world.damagedRows += 1;
      disk.damage('strong', (name) => sameBytes(name, row.key));
    },
  },
  /**
   * One owner is cut off and misses writes. Then it changes places with a second one, just as the
   * third, which both majorities share, loses its power or its disk, or the membership changes.
   */
  'shifting-majority': {
    perSecondMax: 0.19,
    strike: (world, strike) => {
      const serving = world.hosts.find(({ node }) => node?.state === 'serving');
      const table = serving?.node!.ringView.inForce.table ?? [];
      const owners = table[Math.floor(strike.where * table.length)] ?? [];
      const [behind, ahead, shared] = owners.map((id) => world.hostOf(id));
      if (behind === undefined || ahead === undefined || shared === undefined) return;
      const mend = isolate(world, behind);
      const dueMs = world.clock.nowMs + 2000 + strike.size * 2000;
      world.during(dueMs - world.clock.nowMs + 1, () => {
        mend();
        // The phase of faults has ended early.
        if (world.clock.nowMs < dueMs) return;
        world.during(5000, isolate(world, ahead));
        upset(world, shared, strike);
      });
    },
  },
  /** One disk is completely full while a node joins or leaves, and so while acceptors change. */
  'full-acceptor': {
    perSecondMax: 0.1,
    strike: (world, strike) => {
      const serving = world.hosts.filter(({ node }) => node?.state === 'serving');
      const changing = serving.filter((each) => epochChangesAt(each).length > 0);
      const hosts = changing.length > 0 ? changing : serving;
      const host = hosts[Math.floor(strike.other * hosts.length)];
      if (host === undefined) return;
      const { faults } = host.disk;
      world.say(`${host.id}'s disk is full`);
      faults.freeBytes = 0;
      world.during(6000 + strike.size * 8000, () => {
        faults.freeBytes = 2 ** 40;
        if (host.node === undefined) world.start(host);
      });
      MOVES.join.strike(world, strike);
      if (strike.chance < 0.5) MOVES.leave.strike(world, strike);
    },
  },
} as const satisfies Readonly<Record<string, Fault>>;

/** The changes of acceptors that the node of `host` takes part in now. */
export const epochChangesAt = ({ node }: Host): Waits['busy'] =>
  (node?.stateOf('epochChanges')?.context as Waits | undefined)?.busy ?? [];

const upset = (world: World, host: Host, strike: Strike): void => {
  if (strike.chance < 0.4) {
    MOVES.leave.strike(world, strike);
    MOVES.join.strike(world, strike);
  } else if (host.node !== undefined) {
    world.crash(host, 'power-loss');
    if (strike.chance < 0.8) world.wipe(host);
    world.start(host);
  }
};

/** Cuts all links of `host`, and returns what mends them. */
const isolate = (world: World, host: Host): (() => void) => {
  world.say(`${host.id} is cut off`);
  return world.cutOff([host]);
};
