/** One node's anti-entropy capability with its real actors, among co-owners that a test scripts. */
import * as assert from 'node:assert/strict';
import { createActor } from 'xstate';
import { antiEntropyMachine } from '../../../../actors/anti-entropy.ts';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { keyOfText, nodeId, partitionId } from '../../../../src/core/base/ids.ts';
import { NO_HASH, encodeHashes } from '../../../../src/core/merkle/merkle.ts';
import { encodeRecord } from '../../../../src/core/record/record-bytes.ts';
import { xstateClock } from '../../../../src/host/xstate-clock.ts';
import { antiEntropy } from '../../../../src/node/repair/anti-entropy/anti-entropy-capability.ts';
import { CatchUp } from '../../../../src/node/repair/anti-entropy/catch-up.ts';
import { encodeRoots } from '../../../../src/node/repair/anti-entropy/tree-answers.ts';
import { BehindOwners } from '../../../../src/node/requests/replica/behind-owners.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { RingView } from '../../../../src/node/runtime/ring/ring-view.ts';
import { NO_RING } from '../../../../src/node/runtime/ring/rings.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { numbers, recordOf } from '../../storage/store/store-bench.ts';

export const [SELF, PEER, OTHER] = ['n1', 'n2', 'n3'].map(nodeId);
export const PARTITION = partitionId(0);

const GOSSIP_ROUND_MS = 1000;
const ROUND_TRIP_MS = 10;
const WAIT_MS = 5000;
/** Routine exchanges never begin, so that only catching up repairs anything. */
const NO_ROUTINE = { choosePeer: () => undefined, restMs: () => 600_000 };

export const keysOf = (count) => Array.from({ length: count }, (_, at) => keyOfText(`k${at}`));

/** The answer of a peer that has all its keys in the first leaf. It ignores demands. */
const answerOf = ({ keys, isComplete: complete }, question) => {
  const { type, request, leaves } = question;
  if (type === 'roots.ask') {
    const root = keys.length === 0 ? NO_HASH : 1n;
    return {
      type: 'roots',
      request,
      roots: encodeRoots([{ partition: PARTITION, root, complete }]),
    };
  }
  if (type === 'records.ask') {
    const entries = leaves[0] === 0 ? keys.map((key) => ({ key, hash: encodeHashes([1n]) })) : [];
    return { type: 'records', request, looked: leaves.length, entries, complete };
  }
  if (type !== 'fetch') return undefined;
  const record = encodeRecord(recordOf(1), 'with-values');
  const entries = question.keys.map((key) => ({ key, record }));
  return { type: 'fetched', request, round: 0, looked: entries.length, entries };
};

const ringWith = (peers) => {
  const owners = [SELF, PEER, OTHER];
  const ring = new RingView(SELF, nodeDigest, {
    ...NO_RING,
    table: [owners],
    target: [owners],
    n: 3,
  });
  ring.nodes = () => owners;
  ring.healthOf = (node) => peers[node]?.health ?? 'healthy';
  return ring;
};

const emptyPeer = () => ({ keys: [], isComplete: true, health: 'healthy' });

/**
 * A node that has just started, and shares one partition with `PEER` and `OTHER`. Its tree stays
 * empty: the keys that it merges are only listed in `taken`, and the streams it wants in `pulls`.
 */
export const startedNode = () => {
  const world = new WorldClock();
  const clock = new LifeClock(world);
  const peers = { [PEER]: emptyPeer(), [OTHER]: emptyPeer() };
  const [sent, taken, pulls] = [[], [], []];
  const store = {
    refusal: undefined,
    forest: { tree: () => ({ root: NO_HASH }) },
    hashesIn: (_partition, leaves) => ({ hashes: new Map(), looked: leaves.length, damaged: [] }),
    whenAllDurable: (task) => task(),
  };
  const rebuild = { usesStreams: true, isFilling: () => false, isLeftToStreams: () => false };
  const hear = (from, message) => capability.messages[message.type](from, message);
  const tell = (id, event) => actor.system.get(id)?.send(event);
  const parts = {
    self: SELF,
    clock,
    store,
    rebuild,
    ring: ringWith(peers),
    digest: nodeDigest,
    config: DEFAULT_CONFIG,
    random: randomStream(1, 'turns'),
    nextNumber: numbers(),
    behind: new BehindOwners(clock),
    completeness: { isComplete: () => true },
    phases: { isCatchingUp: () => false },
    admission: { begin: () => undefined, grant: () => 0 },
    events: { leavesSuspected: () => undefined },
    takesPart: () => true,
    pulls: { add: (added) => pulls.push(...added) },
    replica: {
      takeAll: ({ entries }) => {
        if (store.refusal !== undefined) return false;
        taken.push(...entries.map(({ key }) => key));
        return true;
      },
    },
    send: (to, message) => {
      sent.push({ to, ...message });
      const answer = answerOf(peers[to], message);
      if (answer !== undefined) clock.setTimeout(() => hear(to, answer), ROUND_TRIP_MS);
    },
  };
  const catchUp = new CatchUp({ ...parts, tell: (event) => tell('antiEntropy', event) });
  const capability = antiEntropy({ ...parts, catchUp, tell });
  const ports = { ...capability.actors.antiEntropy.ports, routine: NO_ROUTINE };
  const options = { input: { ports }, systemId: 'antiEntropy', clock: xstateClock(clock) };
  let actor = createActor(antiEntropyMachine, options).start();
  const gossipRound = () => {
    capability.on.housekeeping();
    clock.setTimeout(gossipRound, GOSSIP_ROUND_MS);
  };
  capability.on.healthChanged();
  gossipRound();

  const sentOf = (type) => sent.filter((message) => message.type === type);
  return {
    peers,
    store,
    rebuild,
    taken,
    pulls,
    hear,
    sentOf,
    on: capability.on,
    behind: parts.behind,
    nowMs: () => clock.monotonicMs(),
    /** Lets enough time pass for several tries with each peer. */
    wait: () => world.advance(WAIT_MS),
    /** Lets time pass until the first message of this type is sent, but not yet answered. */
    untilSent: (type) => {
      for (let ms = 0; sentOf(type).length === 0; ms++) {
        assert.ok(ms < WAIT_MS, `no ${type} was sent`);
        world.advance(1);
      }
    },
    /** The nodes with which `owner` has yet to compare, by this node's status. */
    sourcesOf: (owner) =>
      capability.status().behind.find(({ node }) => node === owner)?.sources ?? [],
    stopActor: () => actor.stop(),
    startActor: () => {
      actor = createActor(antiEntropyMachine, options).start();
    },
  };
};

export const caughtUpNode = () => {
  const node = startedNode();
  node.wait();
  assert.deepEqual(node.sourcesOf(SELF), []);
  return node;
};
