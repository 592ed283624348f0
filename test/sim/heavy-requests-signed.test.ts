/**
 * The holder of a signed token pays for the work that it asks for (RULES A23). Each request that it
 * may send runs at its largest size, and the work of all nodes is compared with what it was
 * charged.
 */
import * as assert from 'node:assert/strict';
import { readTokens } from '../../src/adapters/credentials.ts';
import { EPOCH_MS } from '../../src/sim/runtime/clock.ts';
import { fileWith, newIssuer } from '../issuer.ts';
import { suite } from '../suite.ts';
import { LARGE_GROUP, LARGE_KEYS } from './heavy/cases.ts';
import { HOLDER_CASES, HOLDER_KINDS, kindOf } from './heavy/holder-cases.ts';
import { MeteredCluster } from './heavy/metered-cluster.ts';

/**
 * A frame may cause this much uncharged work, since frames have a rate limit of their own. The
 * number includes what idle nodes do meanwhile.
 */
const FRAME_STEPS = 50_000;
/** The charge is an estimate, and the work is that of three nodes. */
const FACTOR_MAX = 4;

const issuer = newIssuer({ roles: ['write'] });
const { issuers, verify } = readTokens(fileWith(issuer.entry));
const cluster = new MeteredCluster({
  access: {
    admit: (token) => token && 'unauthorized',
    signedTokens: { issuers: () => issuers, verify },
  },
});

const stepsOf = async (connections, token) => {
  for (const sent of connections) await cluster.connect(sent, token);
  const { error, steps } = await cluster.run();
  assert.equal(error, undefined);
  return steps;
};

const heavy = suite('the largest use of each request with a signed token');

heavy.before(() => stepsOf([LARGE_KEYS, LARGE_GROUP]));

heavy.after.each(async () => {
  await cluster.closeAll();
  await stepsOf([[['DEL', 'own:0']]]);
});

heavy('has a case', () => {
  const kinds = HOLDER_CASES.map(({ requests }) => kindOf(requests[0]));
  assert.deepEqual(
    HOLDER_KINDS.filter((kind) => !kinds.includes(kind)),
    [],
  );
});

for (const { name, before, audience = [], requests } of HOLDER_CASES) {
  heavy(`is charged: ${name}`, async () => {
    await stepsOf([before?.(0, 1) ?? [], ...audience]);
    const token = issuer.signed({ sub: name, roles: ['write'], exp: EPOCH_MS / 1000 + 600 });
    const earlier = cluster.metric('coterie_signed_steps_total');
    const steps = Math.round(await stepsOf([requests], token));
    const charged = cluster.metric('coterie_signed_steps_total') - earlier;
    const frames = requests.flatMap((each) => each.requests ?? each.names ?? each).length;
    const found = `${steps} steps were charged as ${charged} steps and ${frames} frames`;
    if (process.env.VERBOSE) console.log(name, found);
    assert.ok(steps <= FACTOR_MAX * charged + FRAME_STEPS * frames, found);
  });
}

heavy.run();
