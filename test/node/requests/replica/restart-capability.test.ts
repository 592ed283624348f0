/** The messages of restart tokens may come twice, late, or to another start. */
import * as assert from 'node:assert/strict';
import { OwnActors } from '../../../../src/node/requests/replica/own-actors.ts';
import { restartTokens } from '../../../../src/node/requests/replica/restart-capability.ts';
import { encodeCbor } from '../../../../src/wire/cbor.ts';
import { suite } from '../../../suite.ts';

const tokens = suite('restart tokens');
const [PREFIX, TOKEN, START, OTHER] = [...'abcd'].map((digit) => digit.repeat(16));

const started = () => {
  const node = { nowMs: 1, sent: [], actors: new OwnActors(START), linked: ['n2', 'n3'] };
  const saved = { prefix: PREFIX, count: 5, token: TOKEN, keeper: 'n2' };
  const { messages, on } = restartTokens({
    start: START,
    storage: { get: () => encodeCbor({ actors: saved }) },
    trace: { log: () => undefined },
    deadlines: { hasPassed: (ms) => node.nowMs >= ms, onClockOf: () => node.nowMs },
    peers: { linked: node.linked, isInReach: () => true, send: (to) => node.sent.push(to) },
    phases: { of: () => 'ready' },
    ring: { nodesOfSite: () => ['n2', 'n3'], nodes: () => [], healthOf: () => 'healthy' },
    replica: node,
  });
  /** Returns the start that the answer names, if there is one. */
  const hear = (step, fields) => {
    let answer;
    messages[`restart.${step}`]('n2', { token: TOKEN, ...fields }, (it) => (answer = it));
    return answer?.claimant;
  };
  return Object.assign(node, { on, hear });
};

tokens('a token goes to one start, however often it is sent or claimed', () => {
  const node = started();
  const keepAndClaim = (claimant) => {
    node.on.housekeeping();
    node.hear('keep', { untilMs: 100 });
    return node.hear('claim', { claimant });
  };
  assert.deepEqual([START, OTHER, START].map(keepAndClaim), [START, undefined, START]);
  node.nowMs = 100;
  assert.equal(keepAndClaim(OTHER), undefined);
});

tokens('a grant counts only for the start and the token that it names', () => {
  const { actors, hear } = started();
  hear('grant', { claimant: OTHER });
  hear('grant', { token: OTHER, claimant: START });
  assert.equal(actors.create(), `${START}000000000000`);
  hear('grant', { claimant: START });
  assert.equal(actors.create(), `${PREFIX}000000000005`);
  hear('grant', { claimant: START });
  assert.equal(actors.create(), `${PREFIX}000000000006`);
});

tokens('damage ends the resumed actors, and the stop passes none on', () => {
  const { actors, hear, on } = started();
  const early = actors.create();
  hear('grant', { claimant: START });
  const resumed = actors.create();
  on.recordsLost();
  assert.deepEqual([actors.has(early), actors.has(resumed)], [true, false]);
  assert.equal(actors.create(), `${START}000000000006`);
  on.stopping();
  assert.equal(actors.seal(), undefined);
});

tokens('a start has one keeper, even if it loses that link', () => {
  const { on, linked, sent } = started();
  on.stopping();
  linked.shift();
  on.stopping();
  assert.deepEqual(sent, ['n2']);
});

tokens('a keeper that never answers is not asked for ever', () => {
  const { on, sent } = started();
  for (let round = 0; round < 100; round++) on.housekeeping();
  assert.deepEqual(sent, Array(10).fill('n2'));
});

tokens.run();
