/**
 * After a graceful shutdown, lets at most one later start resume the node's actors (writer ids),
 * however often its disk is cloned or rolled back (RULES A4). Nothing waits for these messages:
 * without a grant, a start creates new actors.
 *
 *   the stopping node ──keep───▶ one peer, which has the token only in memory
 *   its next start ─────claim──▶
 *                     ◀─grant─── to the first start that claims it
 */
import type { NodeId, StartId } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import type { Storage } from '../../../ports/storage.ts';
import type { Deadlines } from '../../cluster/peers/deadlines.ts';
import type { Peers } from '../../cluster/peers/peers.ts';
import type { Capability, NodeBasics } from '../../runtime/capability/capability.ts';
import type { Phases } from '../../runtime/ring/phases.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import { loadIdentity } from '../../storage/meta/book-store.ts';
import type { Replica } from './replica.ts';

type Dependencies = Pick<NodeBasics, 'trace'> & {
  readonly start: StartId;
  readonly storage: Storage;
  readonly deadlines: Deadlines;
  readonly peers: Pick<Peers, 'send' | 'isInReach' | 'linked'>;
  readonly phases: Phases;
  readonly ring: RingView;
  readonly replica: Pick<Replica, 'actors'>;
};

type KeptToken = { readonly untilMs: number; claimant?: StartId };

const TOKEN_MS = knob('restart.tokenMs', 600_000, [500, 3000]);
/** A keeper that lacks the token does not answer. */
const CLAIMS_MAX = knob('restart.claimsMax', 10, [1, 2]);

export const restartTokens = (dependencies: Dependencies): Capability => {
  const { start, storage, trace, deadlines, peers, phases, ring } = dependencies;
  const { actors } = dependencies.replica;
  /** A granted token stays until it expires, so that a repeated `keep` cannot revive it. */
  const kept = new Map<StartId, KeptToken>();
  let saved = loadIdentity(storage)?.actors;
  let claims = 0;

  const claim = (): void => {
    if (saved === undefined || claims >= CLAIMS_MAX.value || !peers.isInReach(saved.keeper)) return;
    claims += 1;
    peers.send(saved.keeper, { type: 'restart.claim', token: saved.token, claimant: start });
  };

  const chooseKeeper = (): NodeId | undefined => {
    const linked = new Set(peers.linked);
    // The nodes of this site come first, since their grant arrives sooner.
    const known = [...ring.nodesOfSite(), ...ring.nodes()].filter(
      (node) => linked.has(node) && deadlines.onClockOf(node, 0) > 0,
    );
    const isWell = (node: NodeId): boolean =>
      ring.healthOf(node) === 'healthy' && phases.of(node) === 'ready';
    return known.find(isWell) ?? known[0];
  };

  return {
    messages: {
      'restart.keep': (_, { token, untilMs }) => {
        if (!kept.has(token)) kept.set(token, { untilMs });
      },
      'restart.claim': (_, { token, claimant }, reply) => {
        const entry = kept.get(token);
        if (entry === undefined || deadlines.hasPassed(entry.untilMs)) return;
        entry.claimant ??= claimant;
        if (entry.claimant === claimant) reply({ type: 'restart.grant', token, claimant });
      },
      'restart.grant': (from, { token, claimant }) => {
        if (saved?.token !== token || claimant !== start) return;
        if (actors.resume(saved)) trace.log('info', 'node.writers.resumed', { peer: from });
        saved = undefined;
      },
    },
    on: {
      linksChanged: claim,
      housekeeping: () => {
        claim();
        for (const [token, { untilMs }] of kept) {
          if (deadlines.hasPassed(untilMs)) kept.delete(token);
        }
      },
      recordsLost: () => actors.distrustDisk(),
      stopping: () => {
        if (actors.keeper !== undefined) return;
        actors.keeper = chooseKeeper();
        if (actors.keeper === undefined) return;
        const untilMs = deadlines.onClockOf(actors.keeper, 0) + TOKEN_MS.value;
        peers.send(actors.keeper, { type: 'restart.keep', token: start, untilMs });
      },
    },
  };
};
