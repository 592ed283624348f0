/** Builds the parts that serve strong keys (RULES S). Each part receives the earlier parts. */
import type { Call, CallAnswer } from '../../../wire/strong-messages.ts';
import type { ClusterMap } from '../../cluster/membership/cluster-map.ts';
import { AcceptorService } from './acceptor-service.ts';
import type { AcceptorDependencies } from './acceptor-service.ts';
import { Calls } from './calls.ts';
import type { CallsDependencies, Serve } from './calls.ts';
import { Declarations } from './declarations.ts';
import { EpochChanges } from './epoch-changes.ts';
import type { EpochChangesDependencies } from './epoch-changes.ts';
import { FirstEpochs } from './first-epochs.ts';
import type { FirstEpochsDependencies } from './first-epochs.ts';
import { PrefixSearches } from './prefix-search.ts';
import type { SearchDependencies } from './prefix-search.ts';
import { Published } from './published.ts';
import type { PublishedDependencies } from './published.ts';
import { RowSweep } from './row-sweep.ts';
import type { SweepDependencies } from './row-sweep.ts';
import { servePage } from './shard-rows.ts';
import { Shards } from './shards.ts';
import type { ShardsDependencies } from './shards.ts';
import { StrongClients } from './strong-clients.ts';
import type { ClientsDependencies } from './strong-clients.ts';
import type { CommandsDependencies } from './strong-commands.ts';
import { StrongRequests } from './strong-requests.ts';
import type { RequestsDependencies } from './strong-requests.ts';
import { StrongStore } from './strong-store.ts';
import type { StrongStoreDependencies } from './strong-store.ts';
import { StrongWork } from './strong-work.ts';
import type { WorkDependencies } from './strong-work.ts';
import { SweepTimes } from './sweep-times.ts';
import type { SweepTimesDependencies } from './sweep-times.ts';

export type StrongParts = {
  readonly rows: StrongStore;
  readonly shards: Shards;
  readonly published: Published;
  readonly acceptor: AcceptorService;
  readonly requests: StrongRequests;
  readonly clients: StrongClients;
  readonly calls: Calls;
  readonly serve: Serve;
  readonly firstEpochs: FirstEpochs;
  readonly changes: EpochChanges;
  readonly sweep: RowSweep;
  readonly searches: PrefixSearches;
  readonly declarations: Declarations;
};

export type StrongDependencies = Omit<
  StrongStoreDependencies &
    ShardsDependencies &
    PublishedDependencies &
    AcceptorDependencies &
    WorkDependencies &
    RequestsDependencies &
    ClientsDependencies &
    CallsDependencies &
    FirstEpochsDependencies &
    EpochChangesDependencies &
    SweepDependencies &
    SweepTimesDependencies &
    SearchDependencies &
    CommandsDependencies & { readonly map: Pick<ClusterMap, 'historyDigest'> },
  keyof StrongParts | 'work' | 'times'
>;

export const strongParts = (dependencies: StrongDependencies): StrongParts => {
  const times = new SweepTimes(dependencies);
  const rows = new StrongStore({ ...dependencies, times });
  const shards = new Shards(
    { ...dependencies, rows },
    {
      adopted: () => changes.wake(),
      renamed: () => changes.forgetDiskOf(dependencies.self),
    },
  );
  const published = new Published(dependencies);
  const stored = { ...dependencies, rows, shards, published, work: new StrongWork(dependencies) };
  const acceptor = new AcceptorService(stored);
  const requests = new StrongRequests({ ...stored, acceptor });
  const serve = (call: Call, answer: (answer: CallAnswer) => void): void => {
    if (call.type === 'page') return servePage(stored, call, answer);
    if (call.type === 'stamps') return acceptor.tellStamps(call, answer);
    if (call.type === 'search') return searches.report(call.proposal, answer);
    if (call.type !== 'survey') return firstEpochs.vote(call, answer);
    const [{ disk }, history] = [rows, dependencies.map.historyDigest()];
    const { stalled, doubtful } = changes;
    const epochs = (call.digest ?? shards.digest) === shards.digest ? [] : shards.epochs;
    rows.whenAllDurable(
      () => answer({ type: 'survey', disk, history, stalled, doubtful, epochs }),
      'reply',
    );
  };
  const calls = new Calls(stored, serve);
  const all = { ...stored, acceptor, requests, calls };
  const firstEpochs = new FirstEpochs(all);
  const sweep = new RowSweep({ ...all, times });
  const changes = new EpochChanges(all, (shard) => sweep.include(shard));
  const searches = new PrefixSearches(all);
  const [clients, declarations] = [new StrongClients(all), new Declarations(all)];
  const background = { firstEpochs, changes, sweep, searches, declarations };
  return { rows, shards, published, acceptor, requests, clients, calls, serve, ...background };
};
