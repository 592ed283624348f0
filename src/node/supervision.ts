/** Starts the supervisor with what each long-lived actor needs: its ports and its intervals. */
import { createActor } from 'xstate';
import type { ActorRefFrom } from 'xstate';
import type { MembershipInput } from '../../actors/membership.ts';
import { nodeMachine } from '../../actors/node.ts';
import type { NodePorts, Tell } from '../../actors/node.ts';
import { writeBufferMachine } from '../../actors/write-buffer.ts';
import { lightly } from '../host/light-logic.ts';
import type { Book } from '../core/ring/gossip.ts';
import type { NodeParts } from './node-parts.ts';
import { xstateClock } from '../host/xstate-clock.ts';
import type { Organs } from './organs.ts';

export type Supervisor = ActorRefFrom<typeof nodeMachine>;

type SupervisorHooks = {
  readonly tell: Tell;
  readonly saveBook: (book: Book, saved: () => void) => void;
  readonly failed: (reason: string) => void;
};

export const superviseOrgans = (
  parts: NodeParts,
  organs: Organs,
  ports: NodePorts,
  hooks: SupervisorHooks,
): Supervisor => {
  const { self, clock, config, trace } = parts;
  const { peers, ring, handoff, exchanges, transfers, scrub, stalledMoves } = organs;
  const { tell, failed } = hooks;
  const machine =
    parts.actorHost === 'stock'
      ? nodeMachine
      : nodeMachine.provide({ actors: { writeBuffer: lightly(writeBufferMachine, clock) } });
  const supervisor = createActor(machine, {
    clock: xstateClock(clock),
    input: {
      ports,
      membership: membershipInput(parts, organs, hooks),
      failureDetector: {
        tickMs: config.detectorTickMs,
        limits: config.suspicion,
        ports: {
          // A removed node answers only pings: it is as good as down.
          signs: () =>
            peers.signsOf(ring.nodes().filter((id) => id !== self && !ring.isRemoved(id))),
          monotonicMs: () => clock.monotonicMs(),
          ping: (node) => peers.send(node, { type: 'ping' }),
          publish: (table, near) => {
            ring.replaceHealth(table, near);
            stalledMoves.looked();
          },
          recovered: (node) => {
            trace.log('info', 'peer.recovered', { peer: node });
            tell('handoff', { type: 'peer.recovered' });
            exchanges.want([node]);
          },
          fell: (node) => trace.log('warn', 'peer.down', { peer: node }),
        },
      },
      writeBuffer: {
        groupCommitMs: config.groupCommitMs,
        ports: organs.committer,
      },
      handoff: {
        ports: handoff,
        scanIntervalMs: config.hintScanIntervalMs,
      },
      antiEntropy: {
        ports: exchanges,
        exchange: {
          ports: exchanges,
          answerTimeoutMs: config.exchangeAnswerTimeoutMs,
        },
      },
      transfer: {
        ports: transfers,
        roundMs: config.gossipIntervalMs,
        confirmTimeoutMs: config.exchangeRepairTimeoutMs,
      },
      scrub: { ports: scrub },
      reap: {
        ports: organs.reaping,
        intervalMs: config.reap.intervalMs,
        fenceDelayMs: config.reap.fenceDelayMs,
        answerTimeoutMs: config.exchangeRepairTimeoutMs,
      },
      admission: {
        ports: organs.admission,
        tickMs: config.admissionTickMs,
        limits: config.admission,
      },
      restartBackoffMs: config.restartBackoffMs,
      restartsMax: config.restartsMax,
      drainTimeoutMs: config.drainTimeoutMs,
    },
  });
  supervisor.subscribe({
    error: (error) => failed(`the supervisor crashed: ${String(error)}`),
  });
  return supervisor;
};

const membershipInput = (
  { config }: NodeParts,
  { map, clocks, peers }: Organs,
  { tell, saveBook }: SupervisorHooks,
): MembershipInput => ({
  gossipIntervalMs: config.gossipIntervalMs,
  load: () => map.book,
  ports: {
    randomPeer: () => peers.anyLinked,
    send: (to, message) => {
      if (message.type === 'gossip.digest') peers.send(to, clocks.question());
      peers.send(to, message);
    },
    persist: (book) => saveBook(book, () => tell('membership', { type: 'book.persisted', book })),
    publish: (book) => {
      map.publish(book);
      // Registers that named members unknown until now were ignored: ask for them again.
      const peer = peers.anyLinked;
      if (peer !== undefined) peers.send(peer, map.registers.comparison());
    },
  },
});
