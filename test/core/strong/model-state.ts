/** The state of the model: one shard, its nodes, its clients and the messages on their way. */
import { NO_FLOOR, firstVotes } from '../../../src/core/strong/acceptor.ts';
import type { Floor, Row, Votes } from '../../../src/core/strong/acceptor.ts';
import { NO_STAMP } from '../../../src/core/strong/ballots.ts';
import type { Ballot, Stamp } from '../../../src/core/strong/ballots.ts';
import { firstEpoch } from '../../../src/core/strong/epochs.ts';
import type { Epoch } from '../../../src/core/strong/epochs.ts';
import { EMPTY_REGISTER } from '../../../src/core/strong/register.ts';
import type { Register } from '../../../src/core/strong/register.ts';
import type { History, Result } from './model-history.ts';

/** A rule that is left out, to show that the model notices. */
export type Break =
  | 'acceptors taken from the ring'
  | 'a wiped disk that votes'
  | 'a promise not synced'
  | 'a read without write-back'
  | 'reaping without a floor'
  | 'a ballot kept after a failed proposal'
  | 'a retry that is not recognised'
  | 'a damaged row that votes'
  | 'a promise not raised after damage'
  | 'a promise below a copied proposal'
  | 'copies taken as agreed'
  | 'a new row without the floor';

export type Operation = {
  /** A `read` takes one round and no proposer; a `get` goes through one. */
  readonly type: 'read' | 'get' | 'write-back' | 'put' | 'delete' | 'ifAbsent';
  /** The proposer of each try. A node is named by one letter. */
  readonly via: string;
  readonly key: string;
  /** By default a value that no other operation writes. */
  readonly value?: string;
};

/** For each fault, the nodes that it may strike, once for each time that they are named. */
export type Faults = Readonly<Partial<Record<'crash' | 'wipe' | 'damage', string>>>;

export type Scenario = {
  /** The acceptors of the first epoch, and those that the ring wants after them. */
  readonly rings: readonly string[];
  /** Each client runs its operations in order. */
  readonly clients: readonly (readonly Operation[])[];
  readonly faults?: Faults;
  readonly reaps?: boolean;
  /** The labels of steps that are taken before the search begins. */
  readonly given?: readonly string[];
  readonly broken?: Break;
};

export type Disk = {
  readonly name: string;
  /** The number of the latest epoch that it knows. */
  readonly known: number;
  readonly votes?: Votes;
  /** The last epoch for which it has had votes. */
  readonly lastVoted?: number;
  readonly rows: Readonly<Record<string, Row | undefined>>;
};

export type Term = Ballot & { readonly epoch: number };

export type Copy = {
  readonly sources: Readonly<Record<string, { epoch: number; doubtful: readonly string[] }>>;
  readonly floor: Floor;
  readonly highest: Stamp;
  /** The sources that never voted in the epoch before. */
  readonly abstainers?: Readonly<Record<string, true>>;
};

export type Node = {
  readonly disk: Disk;
  /** What a crash would leave of `disk`, while it has changes that are not synced. */
  readonly durable?: Disk;
  readonly starts: number;
  readonly term?: Term;
  /** The number of its last ballot. */
  readonly highest: number;
  readonly sequence: number;
  readonly copy?: Copy;
};

export type Answer = { readonly stamp: Stamp; readonly value: Uint8Array; readonly floor?: Floor };

export type Proposal = { readonly key: string; readonly stamp: Stamp; readonly value: Uint8Array };

export type Round = { readonly epoch: number } & (
  | { readonly phase: 'reading'; readonly answers: Record<string, Answer> }
  | { readonly phase: 'preparing'; readonly term: Term; readonly answers: Record<string, Answer> }
  | {
      readonly phase: 'accepting';
      readonly proposal: Proposal;
      readonly result: Result;
      readonly answers: Record<string, true>;
    }
);

/** `at` counts its finished operations, and `tries` the failed tries of the present one. */
export type Client = { readonly at: number; readonly tries: number; readonly round?: Round };

export type State = {
  readonly nodes: Readonly<Record<string, Node>>;
  readonly clients: readonly Client[];
  /** Those that are agreed, in order. */
  readonly epochs: readonly Epoch[];
  /** Every accept that was sent. Each may arrive anywhere, at any time, and more than once. */
  readonly proposals: Readonly<Record<string, Proposal>>;
  /** By key, the latest delete that is being reaped, and the acceptors that were seen to hold it. */
  readonly reaping: Readonly<Record<string, { stamp: Stamp; holders: Record<string, true> }>>;
  readonly faults: Faults;
  readonly history: History;
};

/** The key whose value names the next acceptors. */
export const SUCCESSOR = 'successor';

export const initialState = ({ rings, clients, faults = {} }: Scenario): State => {
  const successors = clients.flat().filter(({ key }) => key === SUCCESSOR);
  const names = [...rings, ...successors.map(({ value }) => value)].join('');
  const nodes = [...names].map((name) => {
    const votes = rings[0].includes(name) ? firstVotes(1, NO_FLOOR, NO_STAMP) : undefined;
    return [
      name,
      {
        disk: { name, known: 1, votes, lastVoted: votes?.epoch, rows: {} },
        starts: 0,
        highest: 0,
        sequence: 0,
      },
    ];
  });
  return {
    nodes: Object.fromEntries(nodes),
    clients: clients.map(() => ({ at: 0, tries: 0 })),
    epochs: [firstEpoch([...rings[0]].map((node) => ({ node, disk: node })))],
    proposals: {},
    reaping: {},
    faults,
    history: {},
  };
};

export const withNode = (state: State, name: string, change: Partial<Node>): State => ({
  ...state,
  nodes: { ...state.nodes, [name]: { ...state.nodes[name], ...change } },
});

/** Changes a disk without a sync. That makes a difference only to a node that may still crash. */
export const written = (state: State, name: string, change: Partial<Disk>): State => {
  const { disk, durable = disk } = state.nodes[name];
  const mayCrash = state.faults.crash?.includes(name);
  return withNode(state, name, {
    disk: { ...disk, ...change },
    durable: mayCrash ? durable : undefined,
  });
};

export const synced = (state: State, name: string): State =>
  state.nodes[name].durable ? withNode(state, name, { durable: undefined }) : state;

const registers: Register[] = [];
const values = new Map<string, Uint8Array>();

/** The value of a row is only the number of its register, which keeps the states small. */
export const valueOf = (register: Register): Uint8Array => {
  const text = JSON.stringify(register);
  if (!values.has(text)) {
    const at = registers.push(register) - 1;
    values.set(text, Uint8Array.of(at >> 8, at));
  }
  return values.get(text);
};

export const registerOf = (value: Uint8Array): Register =>
  value.length === 0 ? EMPTY_REGISTER : registers[(value[0] << 8) | value[1]];
