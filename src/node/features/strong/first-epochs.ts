/** This node as the proposer of first epochs, for `actors/first-epochs.ts`, and as a voter (RULES S2). */
import type { FirstEpochsPorts, Founding, Reply } from '../../../../actors/first-epochs.ts';
import { partitionId } from '../../../core/base/ids.ts';
import type { StartId } from '../../../core/base/ids.ts';
import type { MembershipEvent } from '../../../core/ring/members.ts';
import { NO_BALLOT, compareBallots } from '../../../core/strong/ballots.ts';
import { firstEpoch, shardId } from '../../../core/strong/epochs.ts';
import type { Acceptor } from '../../../core/strong/epochs.ts';
import type { FirstEpochs as Proposal } from '../../../wire/strong-forms.ts';
import type { Call, CallAnswer } from '../../../wire/strong-messages.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { ClusterMap } from '../../cluster/membership/cluster-map.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import type { StrongKeys } from '../../runtime/ring/strong-keys.ts';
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

type Question = Extract<Call, { readonly type: 'first.prepare' | 'first.accept' }>;
type Vote = Extract<CallAnswer, { readonly type: 'first' }>;

const ballotOf = (call: Question): Proposal['ballot'] =>
  call.type === 'first.prepare' ? call.ballot : call.proposal.ballot;

export class FirstEpochs implements FirstEpochsPorts {
  readonly #dependencies: FirstEpochsDependencies;
  /** The highest ballot outlives a crash of the actor, so that none is used for two proposals. */
  #highest = 0;
  #obstacle: string | undefined;

  constructor(dependencies: FirstEpochsDependencies) {
    this.#dependencies = dependencies;
  }

  /** The reason why a home site has no first epochs yet, if any site lacks them. */
  get obstacle(): string | undefined {
    const isAwaited = this.#homes().some((home) => !this.#isFounded(home));
    return isAwaited ? (this.#obstacle ?? 'the nodes are still agreeing on them') : undefined;
  }

  get hasWork(): boolean {
    return this.#homes().some((home) => this.#lacks(home) || !this.#isFounded(home));
  }

  /** Only the first member proposes, since all members have to answer anyway. */
  chooseHome(reply: Reply): void {
    const { ring, rows, state } = this.#dependencies;
    if (state() === 'draining' || state() === 'stopped') return reply({ type: 'home.none' });
    const known = this.#homes().filter((each) => !this.#lacks(each));
    for (const home of known) rows.setFirstVote(home, undefined);
    if (!this.hasWork) return reply({ type: 'home.none' });
    const agreed = known.find((each) => this.#mayRecord(each));
    if (agreed !== undefined) return reply({ type: 'home.agreed', home: agreed });
    const lacking = this.#homes().filter((each) => this.#lacks(each));
    const home = lacking.find((each) => !this.#isFounded(each)) ?? lacking[0];
    if (home === undefined) return this.#fail(reply);
    const down = ring
      .nodes()
      .find((node) => ring.healthOf(node) === 'down' && !ring.isRemoved(node));
    this.#obstacle = down && `${down} cannot be reached`;
    reply(!down && this.#isFirst ? { type: 'home.chosen', home } : { type: 'attempt.failed' });
  }

  survey(reply: Reply): void {
    this.#dependencies.calls.survey((survey) => {
      if ('reason' in survey) return this.#fail(reply, survey.reason);
      reply({ type: 'all.surveyed', voters: [...survey].map(([node, disk]) => ({ node, disk })) });
    });
  }

  prepare({ home, voters }: Founding, reply: Reply): void {
    const ballot = { number: ++this.#highest, proposer: this.#dependencies.start };
    this.#ask(voters, { type: 'first.prepare', home, ballot }, reply, (votes) => {
      const [earlier] = votes
        .flatMap(({ accepted }) => accepted ?? [])
        .sort((a, b) => compareBallots(b.ballot, a.ballot));
      // Agreed epochs were lost by all nodes, and may have had writes. Only an operator may recover
      // (S8).
      if (earlier === undefined && this.#isFounded(home)) return this.#fail(reply);
      const table = earlier?.table ?? this.#tableOf(home, voters);
      if (table.some(({ length }) => length === 0))
        this.#fail(reply, 'the home site is still receiving its data');
      else reply({ type: 'all.promised', proposal: { ballot, table } });
    });
  }

  accept({ home, voters, proposal }: Founding, reply: Reply): void {
    const call = { type: 'first.accept', home, proposal } as const;
    this.#ask(voters, call, reply, () => reply({ type: 'all.accepted' }));
  }

  announce({ home, proposal }: Founding): void {
    const { shards, trace } = this.#dependencies;
    trace.log('info', 'strong.founded', { site: home });
    shards.announce(
      proposal.table.map((acceptors, partition) => ({
        shard: shardId(partitionId(partition), home),
        epoch: firstEpoch(acceptors),
      })),
    );
  }

  awaitDurable(reply: Reply): void {
    this.#dependencies.rows.whenAllDurable(() => reply({ type: 'epochs.durable' }), 'step');
  }

  issueFounded({ home }: Founding): void {
    const { issue, map } = this.#dependencies;
    if (this.#mayRecord(home)) issue(map.nextEvent({ type: 'strong-founded', home }));
  }

  vote(call: Question, answer: (answer: CallAnswer) => void): void {
    const { rows } = this.#dependencies;
    const { home } = call;
    // The proposer learns the epochs by gossip.
    if (rows.epochs.size > 0 && [...rows.epochs.keys()].some((it) => it.endsWith(` ${home}`))) {
      return answer({ type: 'not now' });
    }
    let vote = rows.firstVoteOf(home) ?? { home, promised: NO_BALLOT };
    const promised = ballotOf(call);
    if (compareBallots(promised, vote.promised) >= 0) {
      const accepted = call.type === 'first.accept' ? call.proposal : vote.accepted;
      rows.setFirstVote(home, (vote = { home, promised, accepted }));
    }
    rows.whenAllDurable(
      () => answer({ type: 'first', promised: vote.promised, accepted: vote.accepted }),
      'reply',
    );
  }

  /** Whether this node has voted on first epochs without learning the result, which may name it. */
  get hasOpenVote(): boolean {
    const { rows } = this.#dependencies;
    return this.#homes().some((home) => this.#lacks(home) && rows.firstVoteOf(home) !== undefined);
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

  get #isFirst(): boolean {
    return this.#dependencies.ring.members()[0]?.id === this.#dependencies.self;
  }

  #mayRecord(home: string): boolean {
    const { map, state } = this.#dependencies;
    const isRecorded = this.#isFounded(home) || map.isIssuing('strong-founded');
    return this.#isFirst && state() === 'serving' && !isRecorded;
  }

  /** Calls `then` only if every voter has granted the ballot of `call`, and fails otherwise. */
  #ask(
    voters: readonly Acceptor[],
    call: Question,
    reply: Reply,
    then: (votes: readonly Vote[]) => void,
  ): void {
    const nodes = voters.map(({ node }) => node);
    this.#dependencies.calls.askAll(nodes, call, (answers) => {
      const votes = [...answers.values()].filter((answer) => answer.type === 'first');
      for (const { promised } of votes) this.#highest = Math.max(this.#highest, promised.number);
      const granted = votes.filter((vote) => compareBallots(vote.promised, ballotOf(call)) === 0);
      if (granted.length === nodes.length) then(votes);
      else this.#fail(reply);
    });
  }

  #tableOf(home: string, voters: readonly Acceptor[]): Proposal['table'] {
    const { ring, shards } = this.#dependencies;
    return ring.inForce.table.map((_, partition) =>
      shards
        .ownersOf(shardId(partitionId(partition), home))
        .flatMap((owner) => voters.find(({ node }) => node === owner) ?? []),
    );
  }

  #fail(reply: Reply, obstacle?: string): void {
    this.#obstacle = obstacle;
    reply({ type: 'attempt.failed' });
  }
}
