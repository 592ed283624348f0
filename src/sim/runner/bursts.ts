/**
 * Turns some runs of a client's operations into bursts. They begin at once, on one key and one node
 * and mostly with the same options, so that the node batches them (RULES A16). What becomes of an
 * operation depends only on the seed and its index, so a failing run can still be shrunk.
 */
import { randomStream } from '../runtime/random.ts';
import { TRIES_MAX } from '../world/scenario.ts';
import type { OperationPlan, Scenario } from '../world/scenario.ts';

/** Operations that begin together: a burst, or a single one. */
export type Step = readonly [OperationPlan, ...OperationPlan[]];

const BURST_LENGTH = 16;
/** The largest share of a run's operations that are in bursts. */
const BURST_SHARE_MAX = 0.5;
/** The share of a burst that keeps its own kind and options. */
const UNLIKE_SHARE = 0.15;
const KINDS = ['update', 'update', 'blind', 'follow', 'delete', 'read'] as const;
const QUORUMS = [undefined, undefined, 1, 2] as const;

/** The operations of `client`, in their order. A merger on trial gets no bursts. */
export const stepsOf = (
  scenario: Scenario,
  client: number,
  hasBaskets: boolean,
): readonly Step[] => {
  const { seed, clients, operations } = scenario;
  const share = hasBaskets ? 0 : randomStream(seed, 'bursts').fraction() * BURST_SHARE_MAX;
  const steps = new Map<string, Step>();
  for (const plan of operations.filter((each) => each.client === client)) {
    const name = `burst ${client} ${Math.floor(plan.index / clients / BURST_LENGTH)}`;
    const member = inBurst(plan, seed, name, share);
    const before = steps.get(name);
    if (member === undefined) steps.set(`operation ${plan.index}`, [plan]);
    else steps.set(name, before === undefined ? [member] : [...before, member]);
  }
  return [...steps.values()];
};

/** `plan` as a member of the burst `name`; undefined if the seed has no such burst. */
const inBurst = (
  plan: OperationPlan,
  seed: number,
  name: string,
  share: number,
): OperationPlan | undefined => {
  const random = randomStream(seed, name);
  if (random.fraction() >= share) return undefined;
  const [key, node] = [random.fraction(), random.fraction()];
  // The first try of the read and that of the write go to the burst's node.
  const via = plan.via.map((own, nth) => (nth % TRIES_MAX === 0 ? node : own));
  if (randomStream(seed, `${name} ${plan.index}`).fraction() < UNLIKE_SHARE) {
    return { ...plan, key, via };
  }
  const quorum = (): number | undefined => QUORUMS[random.integer(QUORUMS.length)];
  return {
    ...plan,
    key,
    via,
    kind: KINDS[random.integer(KINDS.length)]!,
    mode: random.fraction() < 0.5 ? 'last-write-wins' : 'causal',
    r: quorum(),
    w: quorum(),
    dw: quorum(),
    strict: random.fraction() < 0.2,
  };
};
