/** Where an operation goes next (RULES T1, T7). */
import * as assert from 'node:assert/strict';
import { nextStep } from '../../../../src/node/features/operations/next-step.ts';
import { suite } from '../../../suite.ts';

const steps = suite('the next step of an operation');

const N2 = { node: 'n2', isAwaited: false };
const LOST = { passedOver: [], lost: { node: 'n3', stamp: { time: 1, count: 0, id: 'a' } } };
const LONE_SET = {
  self: 'n1',
  origin: 'client',
  attempts: { passedOver: [] },
  isGreeting: false,
  takesStamp: true,
  others: 'none',
  applier: N2,
};

const TABLE = [
  ['a lone SET for another node', {}, { node: 'n2', stamp: 'new' }],
  ['any other operation', { takesStamp: false }, { node: 'n2' }],
  ['a SET for this node', { applier: { ...N2, node: 'n1' } }, { node: 'n1' }],
  ['a SET of a busy key', { others: 'under way' }, { node: 'n2' }],
  ['an overtaken SET', { attempts: { passedOver: [], wasOvertaken: true } }, { node: 'n2' }],
  ['a lost SET', { attempts: LOST, others: 'under way' }, { node: 'n2', stamp: 'same' }],
  ['one behind a held operation', { others: 'blocking' }, 'wait'],
  [
    'one behind a held operation, without a node',
    { others: 'blocking', applier: undefined },
    'wait',
  ],
  ['one behind a lapsing operation', { others: 'lapsing' }, 'wait'],
  ['one for a node that is awaited', { applier: { ...N2, isAwaited: true } }, 'wait'],
  ['one at a node that has not met all owners yet', { isGreeting: true }, 'wait'],
  ['one without a node', { applier: undefined }, 'refuse'],
  ["a peer's operation", { origin: 'peer' }, { node: 'n1' }],
  ["a peer's, behind a held one", { origin: 'peer', others: 'blocking' }, { node: 'n1' }],
  ["a peer's, behind a lapsing one", { origin: 'peer', others: 'lapsing' }, 'wait'],
  [
    "a peer's that was refused here",
    { origin: 'peer', attempts: { passedOver: ['n1'] } },
    'refuse',
  ],
];

for (const [what, change, expected] of TABLE) {
  steps(`${what}: ${JSON.stringify(expected)}`, () => {
    assert.deepEqual(nextStep({ ...LONE_SET, ...change }), expected);
  });
}

steps.run();
