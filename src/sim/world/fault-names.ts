/**
 * The kinds of faults; faults.ts says what each does. They have a file of their own so that the
 * types of `coterie/sim` do not pull in the whole simulator.
 */
export type FaultName =
  | 'join'
  | 'leave'
  | 'remove'
  | 'replace'
  | 'set-n'
  | 'weigh'
  | 'kill'
  | 'power-loss'
  | 'blackout'
  | 'outage'
  | 'restart'
  | 'pause'
  | 'sleep'
  | 'cut'
  | 'clog'
  | 'partition'
  | 'reset'
  | 'congestion'
  | 'flap'
  | 'move-address'
  | 'clock-jump'
  | 'clock-drift'
  | 'slow-disk'
  | 'full-disk'
  | 'failing-disk'
  | 'disk-wipe'
  | 'old-backup';
