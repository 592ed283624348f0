/** Runs the seeds of one `Search` as a process, and prints its `Finding` as JSON. */
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { observedRemoveSet } from '../../src/client/datatypes/causal-types.ts';
import { basketOf } from '../../src/sim/merger-on-trial.ts';
import { runSeed } from '../../src/sim/runner/run.ts';
import { scenarioOf } from '../../src/sim/world/scenario.ts';
import { SEED_MUTANTS } from './seed-mutants.ts';

export type Search = {
  readonly name: string;
  readonly from: number;
  /** The search tries at most this many seeds, including those that it skips. */
  readonly seeds: number;
  /** A narrow search uses the bug's options. Otherwise seeds run as in `coterie simulate`. */
  readonly isNarrow: boolean;
  /** This says whether any broken invariant ends the search, or only that of the bug. */
  readonly takesAny: boolean;
};

export type Finding = {
  readonly caught?: { readonly seed: number; readonly message: string };
  /** Some seeds broke these other invariants first. */
  readonly others: readonly string[];
};

const find = ({ name, from, seeds, isNarrow, takesAny }: Search): Finding => {
  const mutant = SEED_MUTANTS.find((each) => each.name === name)!;
  const options = isNarrow ? mutant.options : {};
  const basket = mutant.triesMerger && basketOf(observedRemoveSet());
  const others = new Set<string>();
  for (let seed = from; seed < from + seeds; seed++) {
    if (mutant.needs?.(scenarioOf(seed, options)) === false) continue;
    const { broken } = runSeed({ ...options, seed, basket, digest: nodeDigest });
    if (broken === undefined) continue;
    if (takesAny || broken.invariant === mutant.invariant) {
      return { caught: { seed, message: broken.message }, others: [...others] };
    }
    others.add(broken.invariant);
  }
  return { others: [...others] };
};

console.log(JSON.stringify(find(JSON.parse(process.argv[2]!) as Search)));
