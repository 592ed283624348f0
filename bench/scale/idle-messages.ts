/**
 * What an idle node sends, and how soon all nodes know of a death or a change, in a simulated
 * cluster with the default settings. Messages and simulated time do not depend on the machine.
 */
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { partitionsFor } from '../../src/core/ring/partition-advice.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { World } from '../../src/sim/world/world.ts';
import type { Host } from '../../src/sim/world/world.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { rounded } from '../support/numbers.ts';

export type IdleCost = {
  readonly nodes: number;
  /** Sent by one node in a second. */
  readonly messages: number;
  readonly frames: number;
  readonly bytes: number;
  readonly dials: number;
  /** While one node is aside: what that one sends, and what each node sends on average. */
  readonly messagesOfAside: number;
  readonly messagesBesideAside: number;
  /** Until every other node has it for down, s: a process that was killed, a machine without power. */
  readonly killSeenS: number;
  readonly powerLossSeenS: number;
};

const COUNTED_MS = 20_000;
const STEP_MS = 50;
const WAIT_MS_MAX = 120_000;

export const idleMessages = (nodes: number): IdleCost => {
  const partitions = Math.max(256, partitionsFor(nodes, 3));
  const world = new World({ seed: 1, nodes, partitions, seeds: 3, digest: nodeDigest });
  const sent = { messages: 0, frames: 0, bytes: 0, dials: 0 };
  // Both would look up a host for every frame.
  world.network.pausedForMs = () => 0;
  world.network.observe = undefined;
  for (const host of world.hosts) world.start(host);
  secondsUntil(world, () => world.hosts.every(({ node }) => node!.incomplete().length === 0));
  world.clock.advance(DEFAULT_CONFIG.linkIdleMs + 10_000);
  world.network.observe = (_from, _to, frame) => {
    const messages = decodePeerFrame(frame);
    sent.frames += 1;
    sent.bytes += frame.length;
    sent.messages += messages.length;
    // Both ends of a link say hello.
    if (messages[0]?.type === 'hello') sent.dials += 0.5;
  };
  world.clock.advance(COUNTED_MS);
  world.network.observe = undefined;
  const each = (count: number): number => rounded(count / nodes / (COUNTED_MS / 1000), 2);
  return {
    nodes,
    messages: each(sent.messages),
    frames: each(sent.frames),
    bytes: each(sent.bytes),
    dials: each(sent.dials),
    ...whileAside(world, world.hosts[nodes >> 1]!),
    killSeenS: deathSeenS(world, world.hosts.at(-1)!, 'kill'),
    powerLossSeenS: deathSeenS(world, world.hosts.at(-2)!, 'power-loss'),
  };
};

const whileAside = (
  world: World,
  host: Host,
): Pick<IdleCost, 'messagesOfAside' | 'messagesBesideAside'> => {
  world.ask(
    host,
    { type: 'admin', command: 'node.aside', args: {}, timeoutMs: 1000 },
    () => undefined,
  );
  // The announcement has opened all its links.
  world.clock.advance(DEFAULT_CONFIG.linkIdleMs + 10_000);
  if (!host.node!.isAside) throw new Error(`${host.id} has not stepped aside`);
  const sent = { own: 0, all: 0 };
  world.network.observe = (from, _to, frame) => {
    const { length } = decodePeerFrame(frame);
    sent.all += length;
    if (from === host.name) sent.own += length;
  };
  world.clock.advance(COUNTED_MS);
  world.network.observe = undefined;
  const perSecond = (count: number): number => rounded(count / (COUNTED_MS / 1000), 2);
  return {
    messagesOfAside: perSecond(sent.own),
    messagesBesideAside: perSecond(sent.all / world.hosts.length),
  };
};

const deathSeenS = (world: World, dying: Host, how: 'kill' | 'power-loss'): number => {
  world.crash(dying, how);
  return secondsUntil(world, () =>
    world.hosts.every(({ node }) => (node?.ringView.healthOf(dying.id) ?? 'down') === 'down'),
  );
};

const secondsUntil = (world: World, isMet: () => boolean): number => {
  let waitedMs = 0;
  for (; !isMet(); waitedMs += STEP_MS) {
    if (waitedMs > WAIT_MS_MAX) throw new Error('the simulated cluster does not settle');
    world.clock.advance(STEP_MS);
  }
  return waitedMs / 1000;
};
