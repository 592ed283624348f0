/** The deliberate changes since the last release, which the comparison does not report. */

export type Deliberate = {
  /** Matches `situation / kind / figure`, as the comparison prints it. */
  readonly cells: RegExp;
  readonly reason: string;
  /** Words by which the newest section of the changelog names the change. */
  readonly changelog: string;
};

/** The list is about this release. Empty it when you add the next to `RELEASES`. */
export const SINCE = 'd6d2df69';

export const DELIBERATE: readonly Deliberate[] = [];
