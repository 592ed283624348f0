/** Runs the seeds of one situation on two builds, for as long as a cell can still fail. */
import type { Figures } from './driver.ts';
import { regressionsOf } from './verdict.ts';
import type { Regression } from './verdict.ts';

/** Runs a situation with the seed of this index, and returns the figures by kind. */
export type Side = (situation: string, index: number) => Promise<Record<string, Figures>>;

export type Finding = Regression & {
  /** `situation / kind / figure` */
  readonly name: string;
  /** The codes of our failures in the first seed. */
  readonly codes: readonly string[];
};

export type Comparison = {
  readonly ours: Side;
  readonly theirs: Side;
  readonly isDeliberate: (name: string) => boolean;
};

export const SEEDS = 5;

/**
 * Returns the findings that `isOpen` accepts, and that stand after the seeds from `first`. It stops
 * once there are none.
 */
const findingsOf = async (
  { ours, theirs }: Comparison,
  situation: string,
  first: number,
  isOpen: (name: string) => boolean,
): Promise<Finding[]> => {
  const [ourSeeds, theirSeeds] = [[], []];
  let findings: Finding[] = [];
  for (let index = first; index < first + SEEDS; index++) {
    const [our, their] = await Promise.all([ours(situation, index), theirs(situation, index)]);
    ourSeeds.push(our);
    theirSeeds.push(their);
    findings = Object.keys(our).flatMap((kind) => {
      const cellOf = (seeds) => seeds.map((figures) => figures[kind]);
      const codes = Object.keys(ourSeeds[0][kind].failures);
      return regressionsOf(cellOf(ourSeeds), cellOf(theirSeeds))
        .map((found) => ({ ...found, codes, name: `${situation} / ${kind} / ${found.figure}` }))
        .filter(({ name }) => isOpen(name));
    });
    if (findings.length === 0) break;
  }
  return findings;
};

/** Returns the regressions that five seeds show, and that five further seeds do not clear. */
export const compare = async (comparison: Comparison, situation: string): Promise<Finding[]> => {
  const suspects = await findingsOf(
    comparison,
    situation,
    0,
    (name) => !comparison.isDeliberate(name),
  );
  if (suspects.length === 0) return [];
  const isAmong = (findings) => (name) => findings.some((each) => each.name === name);
  const isConfirmed = isAmong(await findingsOf(comparison, situation, SEEDS, isAmong(suspects)));
  return suspects.filter(({ name }) => isConfirmed(name));
};
