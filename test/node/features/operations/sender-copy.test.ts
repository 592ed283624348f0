/** When the header that comes with an operation may replace the read of its round. */
import * as assert from 'node:assert/strict';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { parsePrefixDefaults } from '../../../../src/node/requests/coordinator/prefix-defaults.ts';
import { isQuorumWith } from '../../../../src/node/features/operations/sender-copy.ts';
import { suite } from '../../../suite.ts';

const copy = suite('the copy of an operation’s sender');
const HEADER = Uint8Array.of(1, 2);

const isQuorum = ({ self = 'n1', sender = 'n2', answer = { record: HEADER }, ...operation }) =>
  isQuorumWith(
    sender,
    { key: 'k', header: HEADER, ...operation },
    {
      self,
      config: DEFAULT_CONFIG,
      prefixDefaults: parsePrefixDefaults(['careful:=r:3']),
      ring: { ownersOf: () => ['n1', 'n2', 'n3'] },
      replica: { answerOf: () => answer },
    },
  );

copy('two owners with the same record, or both with none, are a quorum', () => {
  assert.ok(isQuorum({}));
  assert.ok(isQuorum({ header: new Uint8Array(0), answer: { record: undefined } }));
});

copy('another record, a node that is no complete owner, or a larger quorum needs the read', () => {
  const cases = [
    { header: Uint8Array.of(1, 3) },
    { answer: { record: undefined } },
    { header: undefined, answer: { record: undefined } },
    { header: new Uint8Array(0), answer: 'not-ready' },
    { sender: 'n4' },
    { self: 'n4' },
    { r: 3 },
    { key: 'careful:k' },
    { scope: 'all' },
  ];
  assert.deepEqual(cases.filter(isQuorum), []);
});

copy.run();
