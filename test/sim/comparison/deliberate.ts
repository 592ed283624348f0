/** The deliberate changes since the last release, which the comparison does not report. */

export type Deliberate = {
  /** Matches `situation / kind / figure`, as the comparison prints it. */
  readonly cells: RegExp;
  readonly reason: string;
  /** Words by which the newest section of the changelog names the change. */
  readonly changelog: string;
};

/** The list is about this release. Empty it when you add the next to `RELEASES`. */
export const SINCE = 'f57984e1';

export const DELIBERATE: readonly Deliberate[] = [
  {
    cells: / \/ delete (of a typed key )?with a context \/ (median ms|slowest ms|peer bytes)$/,
    reason: 'The delete is conditional, so its orderer reads R replicas first.',
    changelog: 'The check costs a round trip between nodes',
  },
  {
    cells: /^alone, values of 50 kB \/ a delete before a put \/ (peer|disk) bytes$/,
    reason: 'The later put now survives, so its value is stored again beside the tombstone.',
    changelog: 'that is not awaited no longer removes',
  },
  {
    cells: /^(two|three) full disks.* \/ a delete before a put \/ (failures|median ms|slowest ms)$/,
    reason: 'The later put now survives, so it needs disk space and fails as any other put does.',
    changelog: 'that is not awaited no longer removes',
  },
  {
    cells:
      /timeouts of 130 ms \/ (session all, length|Keyv iterator) and clear \/ (median|slowest) ms$/,
    reason: 'The listing now succeeds, so the call fails later, in the clear that follows it.',
    changelog: 'use answers that arrive after half of their timeout',
  },
];
