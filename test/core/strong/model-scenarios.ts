/** The bounds of the model: which nodes, operations and faults each search has. */
import { SUCCESSOR } from './model-state.ts';
import type { Break, Operation, Scenario } from './model-state.ts';

/** `catches`: the breaks for which this scenario must have a counterexample. */
type Scenarios = Readonly<Record<string, Scenario & { readonly catches?: readonly Break[] }>>;

/** Each text is one client. `put ab j` is a put of the key j through a, with a retry through b. */
const clients = (...texts: string[]): Operation[][] =>
  texts.map((text) =>
    text.split(', ').map((operation) => {
      const [type, via = '', key = 'k', value] = operation.split(' ');
      return { type, via, key, value };
    }),
  );

const each = (nodes: string, step: string): string[] => [...nodes].map((node) => `${node} ${step}`);

const proposed = (id: string, promisers: string): string[] => [
  `${id} begins`,
  ...each(promisers, `promises ${id}`),
  `${id} applies`,
];

const agreed = (id: string, voters: string): string[] => [
  ...proposed(id, voters),
  ...each(voters, `accepts ${id}`),
];

/** The first client has put a value and deleted it, and the acceptors may reap. */
const DELETED = [
  ...agreed('1.1', 'ab'),
  '1.2 skips phase 1',
  ...each('ab', 'accepts 1.2'),
  'c accepts 1.2 unheard',
  ...each('abc', 'reports the delete'),
];

export const SMALL: Scenarios = {
  'two proposers, one of which skips phase 1': {
    rings: ['abc'],
    clients: clients('put a, put a', 'ifAbsent b'),
  },
  'a get that writes back': {
    rings: ['abc'],
    clients: clients('put a', 'get b, read'),
    catches: ['a read without write-back'],
  },
  'a retry through another proposer': {
    rings: ['abc'],
    clients: clients('ifAbsent ab', 'delete c'),
    catches: ['a retry that is not recognised'],
  },
  'a failed proposal': {
    rings: ['abc'],
    clients: clients('put aa, ifAbsent a', 'read'),
    given: proposed('1.1', 'ab'),
    catches: ['a ballot kept after a failed proposal'],
  },
  'a crash of an acceptor': {
    rings: ['abc'],
    clients: clients('put a', 'put b'),
    faults: { crash: 'c' },
    catches: ['a promise not synced'],
  },
  'a wiped disk that returns in the next epoch': {
    rings: ['abc', 'abc'],
    clients: clients('put a', 'read'),
    faults: { wipe: 'b' },
    catches: ['a wiped disk that votes'],
  },
  'a damaged row': {
    rings: ['abc'],
    clients: clients('put a, put a, write-back b'),
    faults: { damage: 'b' },
    catches: ['a damaged row that votes', 'a promise not raised after damage'],
  },
  'a change of epoch between two proposers': {
    rings: ['abc', 'abd'],
    clients: clients('put c', 'put d'),
    catches: ['acceptors taken from the ring'],
  },
  'rival proposals that are copied and read': {
    rings: ['abc', 'abd'],
    clients: clients('put a', 'put c', 'read'),
    given: [...proposed('1.1', 'ab'), ...proposed('2.1', 'bc')],
    catches: ['copies taken as agreed'],
  },
  'two changes in a row': {
    rings: ['abc', 'bcd', 'cde'],
    clients: clients('put b'),
    given: proposed('1.1', 'ab'),
  },
  'a source that is sealed before it votes': {
    rings: ['abc', 'abd', 'bef'],
    clients: clients('put a'),
    given: [
      'epoch 2 is agreed',
      'a copies from b for epoch 2, and votes',
      'b copies from a for epoch 2, and votes',
      'c deletes its rows',
      ...proposed('1.1', 'ab'),
    ],
  },
  'a change and its reversal': {
    rings: ['abc', 'abd', 'abc'],
    clients: clients('put a'),
    given: proposed('1.1', 'ab'),
  },
  'rival successors': {
    rings: ['abc'],
    clients: clients(`ifAbsent a ${SUCCESSOR} abd`, `ifAbsent b ${SUCCESSOR} abe`),
    given: [...proposed('1.1', 'ac'), '2.1 begins', 'b promises 2.1'],
  },
  'a crash during a change': {
    rings: ['abc', 'abd'],
    clients: clients('put c'),
    faults: { crash: 'b' },
  },
  'a damaged row during a change': {
    rings: ['abc', 'abd'],
    clients: clients('put a'),
    faults: { damage: 'b' },
  },
  'a damaged copy of a proposal of the new epoch': {
    rings: ['abc', 'abd'],
    clients: clients('put a', 'put b', 'read'),
    faults: { damage: 'd' },
    given: [
      'epoch 2 is agreed',
      'a copies from b for epoch 2, and votes',
      'b copies from a for epoch 2, and votes',
      'c deletes its rows',
      ...proposed('1.1', 'ab'),
    ],
    catches: ['a promise below a copied proposal'],
  },
  reaping: {
    rings: ['abc'],
    clients: clients('put a, delete a, put b'),
    reaps: true,
    catches: ['reaping without a floor'],
  },
  'a write-back of a key that some have reaped': {
    rings: ['abc'],
    clients: clients('put a, delete a, write-back b, put b'),
    reaps: true,
    given: DELETED,
    catches: ['a new row without the floor'],
  },
  'reaping during a change': {
    rings: ['abc', 'abd'],
    clients: clients('put a, delete a, put d'),
    reaps: true,
    given: DELETED,
    catches: ['reaping without a floor'],
  },
};

export const LARGE: Scenarios = {
  'two keys under one promise': { rings: ['abc'], clients: clients('put b j, put b', 'put a') },
  'a change of all acceptors': { rings: ['abc', 'def'], clients: clients('put a') },
  'two proposers and a read': {
    rings: ['abc'],
    clients: clients('put a', 'put b', 'read'),
    catches: ['a read without write-back'],
  },
  'a crash of the proposer': {
    rings: ['abc'],
    clients: clients('put a, ifAbsent aa'),
    faults: { crash: 'a' },
  },
  'two changes in a row, with a put in any epoch': {
    rings: ['abc', 'bcd', 'cde'],
    clients: clients('put b'),
  },
  'a change and its reversal, with a put in any epoch': {
    rings: ['abc', 'abd', 'abc'],
    clients: clients('put a'),
  },
  'rival successors in any order': {
    rings: ['abc'],
    clients: clients(`ifAbsent a ${SUCCESSOR} abd`, `ifAbsent b ${SUCCESSOR} abe`),
  },
  'crashes of a source and a copier': {
    rings: ['abc', 'abd'],
    clients: clients('put c'),
    faults: { crash: 'bd' },
  },
  'damaged rows at a source and a copier': {
    rings: ['abc', 'abd'],
    clients: clients('put a'),
    faults: { damage: 'bd' },
  },
  'three proposers': { rings: ['abc'], clients: clients('put a', 'ifAbsent b', 'delete c') },
  'five acceptors': { rings: ['abcde'], clients: clients('put a', 'ifAbsent b') },
  'a skipped phase 1, a rival and a read': {
    rings: ['abc'],
    clients: clients('put a, put a', 'ifAbsent b', 'read'),
    given: agreed('1.1', 'ac'),
  },
  'two changes in a row between two proposers': {
    rings: ['abc', 'bcd', 'cde'],
    clients: clients('put a', 'ifAbsent d'),
    given: proposed('1.1', 'ab'),
  },
  'a retry and a wiped disk during a change': {
    rings: ['abc', 'abd'],
    clients: clients('ifAbsent cd'),
    faults: { wipe: 'b' },
  },
  'reaping, a damaged row and a change': {
    rings: ['abc', 'abd'],
    clients: clients('put a, delete a, put d'),
    reaps: true,
    given: DELETED,
    faults: { damage: 'b' },
  },
};
