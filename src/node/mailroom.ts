/** Takes each message of a peer to the organ that handles it, unless this node may not act on it. */
import type { Tell } from '../../actors/node.ts';
import type { NodeId } from '../core/base/ids.ts';
import { digestOf } from '../core/ring/gossip.ts';
import { isCredible } from '../core/ring/members.ts';
import type { Watch } from '../ports/watch.ts';
import type { PeerMessage } from '../wire/peer-messages.ts';
import type { Organs } from './organs.ts';
import type { Reply } from './peers/peers.ts';
import { stateRefusal } from './coordinator/refusals.ts';
import type { NodeState } from './telemetry/status.ts';

export type MailParts = {
  readonly organs: Organs;
  readonly tell: Tell;
  readonly watch: Watch | undefined;
  readonly state: () => NodeState;
  /** Whether this node has left or was removed, and takes nothing any more (C8). */
  readonly isSilent: () => boolean;
};

export const handOn = (mail: MailParts, from: NodeId, message: PeerMessage, reply: Reply): void => {
  const { organs, tell, watch } = mail;
  const { replica, router, coordinators, scans, handoff, exchanges, transfers, meters } = organs;
  const { map, store, reaping, rounds, witness, admission, completeness, clocks } = organs;
  const state = mail.state();
  const isSilent = mail.isSilent();
  const takesPart = state !== 'joining' && !isSilent;
  // Its records may have been deleted and forgotten since (C8); it may still learn that it is out.
  const isLate = map.isTooLate(from) || rounds.isImage(from);
  if (isLate && !LEARNING.has(message.type)) return;
  if (carriesRecords(message) && message.round < rounds.floor) {
    // Read before the fence (A9): the sender has missed a round, and is told.
    return reply(rounds.firstWord);
  }
  switch (message.type) {
    case 'write':
    case 'sync':
    case 'read':
      admission.served();
      if (takesPart) replica.receive(message, reply);
      return;
    case 'written':
    case 'answer':
    case 'refused':
      coordinators.replicaReplied(from, message);
      return;
    case 'forward': {
      const { request, put } = message;
      const refusal = stateRefusal(state);
      if (refusal !== undefined) return reply({ type: 'forwarded', request, reply: refusal });
      router.forwarded(from, request, put, (result) =>
        reply({ type: 'forwarded', request, reply: result }),
      );
      return;
    }
    case 'list':
    case 'listed':
      if (takesPart) scans.receive(from, message, reply);
      return;
    case 'forwarded':
      coordinators.forwardReplied(from, message.request, message.reply);
      return;
    case 'gossip.digest':
    case 'gossip.known':
    case 'gossip.events':
      // The merge ignores them.
      if (message.type === 'gossip.known' && !message.announcements.every(isCredible)) {
        meters.ignored('incarnation');
      }
      if (message.type === 'gossip.digest' && message.digest === digestOf(map.book)) {
        completeness.foundEqual(from, 'history');
      }
      tell('membership', { type: 'gossip.heard', from, message });
      return;
    case 'deliver':
      if (!takesPart || !replica.takeAll(message)) return;
      store.whenAllDurable(() => reply({ type: 'delivered', batch: message.batch }));
      return;
    case 'delivered':
      handoff.delivered(from, message.batch);
      exchanges.delivered(from, message.batch);
      return;
    case 'roots.ask':
    case 'branches.ask':
    case 'leaves.ask':
    case 'records.ask':
    case 'fetch':
      if (takesPart && !exchanges.asked(from, message, reply)) meters.ignored('tree');
      return;
    case 'roots':
    case 'hashes':
    case 'records':
    case 'fetched':
      exchanges.answered(from, message);
      return;
    case 'registers.digest':
    case 'registers.known': {
      const answers = map.registers.hear(message);
      for (const answer of answers) reply(answer);
      if (answers.length === 0 && message.type === 'registers.digest') {
        completeness.foundEqual(from, 'registers');
      }
      return;
    }
    case 'lacking':
      completeness.heard(from, message);
      return;
    case 'offer':
    case 'surrender':
      // An old register may still name a node that has left, and records given to it would be lost.
      if (!isSilent) transfers.asked(message, reply);
      return;
    case 'offer.answered':
    case 'offer.refused':
    case 'surrendered':
      transfers.answered(from, message);
      return;
    case 'round.at':
      // A node that left holds nothing, so having missed a round does not make its disk an old image.
      if (state !== 'left') rounds.hear(from, message, reply);
      return;
    case 'round.open':
    case 'fence':
    case 'forget':
      // A node that left and started again must still testify that it holds nothing.
      if (state !== 'removed') reaping.asked(from, message, reply);
      return;
    case 'round.entered':
    case 'fence.up':
      reaping.answered(from, message);
      return;
    case 'progress':
    case 'remembered': {
      const answer = witness.hear(from, message);
      if (answer !== undefined) reply(answer);
      return;
    }
    case 'ping':
      reply(clocks.answerTo(message));
      return;
    case 'inspect.ask':
    case 'inspect.tell':
      watch?.receive(from, message);
      return;
    case 'admin.ask':
    case 'admin.answered':
      organs.relay.receive(from, message, reply);
      return;
    case 'pong':
      clocks.heard(from, message);
      return;
    case 'hello':
    case 'proof':
      return;
  }
};

const carriesRecords = (
  message: PeerMessage,
): message is Extract<PeerMessage, { type: 'write' | 'deliver' | 'surrender' }> =>
  message.type === 'write' || message.type === 'deliver' || message.type === 'surrender';

/** Messages about the cluster, without records: even a removed node may send them. */
const LEARNING: ReadonlySet<PeerMessage['type']> = new Set([
  'gossip.digest',
  'gossip.known',
  'gossip.events',
  'registers.digest',
  'registers.known',
  'ping',
  'pong',
  'round.at',
]);
