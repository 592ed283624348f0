/** One round of a long-lived actor, on the simulator's clock. */
import { createActor } from 'xstate';
import type { AnyActorRef } from 'xstate';
import { failureDetectorMachine } from '../../actors/failure-detector.ts';
import { membershipMachine } from '../../actors/membership.ts';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { keyOfText, nodeId } from '../../src/core/base/ids.ts';
import { encodeRecord } from '../../src/core/record/record-bytes.ts';
import type { GossipMessage } from '../../src/core/ring/gossip.ts';
import type { PeerSigns } from '../../src/core/ring/suspicion.ts';
import { xstateClock } from '../../src/host/xstate-clock.ts';
import { Recorder } from '../../src/inspector/recorder/recorder.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { unlinked } from '../../src/node/cluster/peers/peer-link.ts';
import { writeLogLimitsOf } from '../../src/node/storage/log/write-log.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { World } from '../../src/sim/world/world.ts';
import type { Host } from '../../src/sim/world/world.ts';
import { expect } from './case.ts';
import type { Case, Prepared } from './case.ts';
import { book, newRecord } from './cases.ts';

const nothing = (): void => undefined;
const NEVER_MS = 2 ** 31 - 1;
const { gossipIntervalMs, detectorTickMs, idlePingIntervalMs, suspicion } = DEFAULT_CONFIG;

/** One member's timer fires, and another finds that the digest equals its own. */
const gossipRound = (): Prepared => {
  const time = new WorldClock();
  const peer = nodeId('n1');
  const memberOf = (intervalMs: number, send: (message: GossipMessage) => void): AnyActorRef => {
    const ports = {
      randomPeer: () => peer,
      send: (_: unknown, message: GossipMessage) => send(message),
      persist: nothing,
      publish: nothing,
      monotonicMs: () => time.nowMs,
    };
    const input = { ports, load: () => book, gossipIntervalMs: intervalMs };
    return createActor(membershipMachine, {
      input,
      clock: xstateClock(new LifeClock(time)),
    }).start();
  };
  let messages = 0;
  const hearer = memberOf(NEVER_MS, () => (messages += 1));
  memberOf(gossipIntervalMs, (message) => {
    messages += 1;
    hearer.send({ type: 'gossip.heard', from: peer, message });
  });
  return {
    call: () => time.advance(gossipIntervalMs),
    check: (calls) => expect(messages === calls, 'each round sends one digest, and gets no answer'),
  };
};

const detectorTick = (): Prepared => {
  const time = new WorldClock();
  const signs = book.announcements.slice(1).map(({ node }): PeerSigns => ({
    ...unlinked(node),
    link: 'open',
    interest: 'in-use',
    silentMs: 0,
    roundTripMs: 1,
  }));
  let looks = 0;
  const ports = {
    signs: () => signs,
    monotonicMs: () => time.nowMs,
    publish: () => void (looks += 1),
    ping: nothing,
    recovered: nothing,
    fell: nothing,
  };
  const input = { ports, tickMs: detectorTickMs, idlePingIntervalMs, limits: suspicion };
  createActor(failureDetectorMachine, { input, clock: xstateClock(new LifeClock(time)) }).start();
  return {
    call: () => time.advance(detectorTickMs),
    check: (calls) => expect(looks === calls + 1, 'each call is one tick'),
  };
};

/** Only hands out the supervisor of a node. */
class SupervisorFinder extends Recorder {
  supervisor: AnyActorRef | undefined;

  override supervises(supervisor: AnyActorRef): void {
    this.supervisor = supervisor;
  }
}

/**
 * Both sides of a routine exchange between two whole nodes on the simulator's network. A difference
 * is found each time and never repaired, since the second look that would confirm it is never due.
 */
const exchange = (differing: 0 | 1) => (): Prepared => {
  const finder = new SupervisorFinder({
    self: nodeId('n1'),
    clock: new LifeClock(new WorldClock()),
  });
  const world = new World({
    seed: 1,
    nodes: 2,
    n: 2,
    partitions: 256,
    digest: nodeDigest,
    writeLog: writeLogLimitsOf(),
    config: { exchangeIntervalMs: NEVER_MS, lookAgainMs: NEVER_MS },
    watch: (node) =>
      node === 'n1' ? finder : new Recorder({ self: node, clock: new LifeClock(world.clock) }),
  });
  // With a watch, the simulator would decode each frame once more.
  world.network.bytesOf = ({ length }) => length;
  const [n1, n2] = world.hosts as [Host, Host];
  const give = (from: Host, to: Host, names: readonly string[], record: Uint8Array): void => {
    const entries = names.map((name) => ({ key: keyOfText(name), record }));
    from.node!.sendTo(to.id, { type: 'deliver', batch: 0, round: 0, entries });
    world.clock.advance(1000);
  };
  for (const host of world.hosts) world.start(host);
  world.clock.advance(10_000);
  const [names, record] = [
    Array.from({ length: 1000 }, (_, i) => `cart:${i}`),
    encodeRecord(newRecord(), 'with-values'),
  ];
  give(n1, n2, names, record);
  give(n2, n1, names.slice(differing), record);
  const actor = finder.supervisor!.system.get('antiEntropy') as AnyActorRef;
  const report = () => n1.node!.status().repair[0]!;
  const before = report();
  return {
    call: () => {
      actor.send({ type: 'exchange.wanted' });
      while (actor.getSnapshot().context.routinePeer !== undefined) world.clock.step();
    },
    check: (calls) => {
      const { exchanges, abandoned, pending } = report();
      expect(
        exchanges === before.exchanges + calls && abandoned === before.abandoned,
        'each call is one exchange',
      );
      expect(pending === differing, `it finds ${differing} differences`);
    },
  };
};

export const BACKGROUND_CASES: readonly Case[] = [
  { name: 'gossip: a round without news', isInManual: true, prepare: gossipRound },
  { name: 'failure detector: a tick, 9 peers', isInManual: true, prepare: detectorTick },
  { name: 'anti-entropy: an exchange, all equal', isInManual: true, prepare: exchange(0) },
  { name: 'anti-entropy: an exchange that finds 1 key of 1,000', prepare: exchange(1) },
];
