/**
 * All members agree on the first epochs of a home site, by Paxos with all as the quorum. An event
 * then records that they have, so that nodes which lose their epochs never agree on others (RULES S2).
 */
import { partitionId } from '../../core/base/ids.ts';
import type { NodeId, StartId } from '../../core/base/ids.ts';
import type { MembershipEvent } from '../../core/ring/members.ts';
import { NO_BALLOT, compareBallots } from '../../core/strong/ballots.ts';
import { firstEpoch, shardId } from '../../core/strong/epochs.ts';
import type { Acceptor } from '../../core/strong/epochs.ts';
import type { FirstEpochs as Proposal } from '../../wire/strong-forms.ts';
import type { Call, CallAnswer } from '../../wire/strong-messages.ts';
import type { NodeBasics } from '../capability/capability.ts';
import type { ClusterMap } from '../membership/cluster-map.ts';
import type { RingView } from '../ring/ring-view.ts';
import type { StrongKeys } from '../ring/strong-keys.ts';
import type { Calls } from './calls.ts';
import type { Shards } from './shards.ts';
import type { StrongStore } from './strong-store.ts';

export type FirstEpochsDependencies = Pick<NodeBasics, 'self' | 'state' | 'trace'> & {
  readonly start: StartId;
  readonly ring: RingView;
  readonly map: Pick<ClusterMap, 'nextEvent' | 'isIssuing'>;
  readonly issue: (event: MembershipEvent) => void;
  readonly strongKeys: StrongKeys;
  readonly rows: StrongStore;
  readonly shards: Shards;
  readonly calls: Calls;
};

type Vote = Extract<CallAnswer, { readonly type: 'first' }>;

export class FirstEpochs {
  readonly #dependencies: FirstEpochsDependencies;
  #isProposing = false;
  #highest = 0;
  #obstacle: string | undefined;

  constructor(dependencies: FirstEpochsDependencies) {
    this.#dependencies = dependencies;
  }

  /** What keeps some home site from getting its first epochs. */
  get obstacle(): string | undefined {
    const isAwaited = this.#homes().some((home) => !this.#isFounded(home));
    return isAwaited ? (this.#obstacle ?? 'they are being agreed') : undefined;
  }

  /** The first member proposes, if some home site has no epochs. All members have to answer anyway. */
  step(): void {
    const { self, calls, ring } = this.#dependencies;
    this.#recordFounding();
    const lacking = this.#homes().filter((each) => this.#lacks(each));
    const home = lacking.find((each) => !this.#isFounded(each)) ?? lacking[0];
    if (home === undefined || this.#isProposing) return;
    const down = ring
      .nodes()
      .find((node) => ring.healthOf(node) === 'down' && !ring.isRemoved(node));
    this.#obstacle = down && `${down} cannot be reached`;
    if (down !== undefined || ring.members()[0]?.id !== self) return;
    this.#isProposing = true;
    calls.survey((survey) => {
      if ('reason' in survey) this.#end(survey.reason);
      else this.#prepare(home, survey);
    });
  }

  vote(
    call: Extract<Call, { readonly type: 'first.prepare' | 'first.accept' }>,
    answer: (answer: CallAnswer) => void,
  ): void {
    const { rows } = this.#dependencies;
    const { home } = call;
    // The proposer learns the epochs by gossip.
    if (rows.epochs.size > 0 && [...rows.epochs.keys()].some((it) => it.endsWith(` ${home}`))) {
      return answer({ type: 'not now' });
    }
    let vote = rows.firstVoteOf(home) ?? { home, promised: NO_BALLOT };
    const promised = call.type === 'first.prepare' ? call.ballot : call.proposal.ballot;
    if (compareBallots(promised, vote.promised) >= 0) {
      const accepted = call.type === 'first.accept' ? call.proposal : vote.accepted;
      rows.setFirstVote(home, (vote = { home, promised, accepted }));
    }
    rows.whenAllDurable(() =>
      answer({ type: 'first', promised: vote.promised, accepted: vote.accepted }),
    );
  }

  /** Drops the votes that known epochs have made needless. */
  tidy(): void {
    for (const home of this.#homes()) {
      if (!this.#lacks(home)) this.#dependencies.rows.setFirstVote(home, undefined);
    }
  }

  #homes(): readonly string[] {
    return this.#dependencies.strongKeys.prefixes.declared.map(({ home }) => home);
  }

  /** Whether this node knows no epochs of `home`. */
  #lacks(home: string): boolean {
    return this.#dependencies.shards.epochOf(shardId(partitionId(0), home)) === undefined;
  }

  #isFounded(home: string): boolean {
    return this.#dependencies.strongKeys.prefixes.founded.has(home);
  }

  /** The first member issues the event, once the epochs are on its disk. */
  #recordFounding(): void {
    const { self, issue, map, ring, rows, state } = this.#dependencies;
    const home = this.#homes().find((each) => !this.#isFounded(each) && !this.#lacks(each));
    if (home === undefined || ring.members()[0]?.id !== self) return;
    rows.whenAllDurable(() => {
      if (state() !== 'serving' || this.#isFounded(home) || map.isIssuing('strong-founded')) return;
      issue(map.nextEvent({ type: 'strong-founded', home }));
    });
  }

  #prepare(home: string, disks: ReadonlyMap<NodeId, string>): void {
    const { start } = this.#dependencies;
    const ballot = { number: ++this.#highest, proposer: start };
    const nodes = [...disks.keys()];
    this.#ask(nodes, { type: 'first.prepare', home, ballot }, ballot, (votes) => {
      const [earlier] = votes
        .flatMap(({ accepted }) => accepted ?? [])
        .sort((a, b) => compareBallots(b.ballot, a.ballot));
      // Keys may have been written under epochs that all have lost: that takes an operator (S8).
      if (earlier === undefined && this.#isFounded(home)) return this.#end(undefined);
      const table = earlier?.table ?? this.#tableOf(home, disks);
      if (table.some(({ length }) => length === 0)) return this.#end('the site is being filled');
      this.#ask(nodes, { type: 'first.accept', home, proposal: { ballot, table } }, ballot, () =>
        this.#announce(home, table),
      );
    });
  }

  /** Goes on only if every node has answered under `ballot`. */
  #ask(
    nodes: readonly NodeId[],
    call: Call,
    ballot: Proposal['ballot'],
    then: (votes: readonly Vote[]) => void,
  ): void {
    this.#dependencies.calls.askAll(nodes, call, (answers) => {
      const votes = [...answers.values()].filter((answer) => answer.type === 'first');
      for (const { promised } of votes) this.#highest = Math.max(this.#highest, promised.number);
      const granted = votes.filter(({ promised }) => compareBallots(promised, ballot) === 0);
      if (granted.length === nodes.length) then(votes);
      else this.#end(undefined);
    });
  }

  #tableOf(home: string, disks: ReadonlyMap<NodeId, string>): Proposal['table'] {
    const { ring, shards } = this.#dependencies;
    return ring.inForce.table.map((_, partition) =>
      shards
        .ownersOf(shardId(partitionId(partition), home))
        .flatMap((node): readonly Acceptor[] => {
          const disk = disks.get(node);
          return disk === undefined ? [] : [{ node, disk }];
        }),
    );
  }

  #announce(home: string, table: Proposal['table']): void {
    const { shards, trace } = this.#dependencies;
    this.#end(undefined);
    trace.log('info', 'strong.founded', { site: home });
    shards.announce(
      table.map((acceptors, partition) => ({
        shard: shardId(partitionId(partition), home),
        epoch: firstEpoch(acceptors),
      })),
    );
    this.#recordFounding();
  }

  #end(obstacle: string | undefined): void {
    this.#isProposing = false;
    this.#obstacle = obstacle;
  }
}
