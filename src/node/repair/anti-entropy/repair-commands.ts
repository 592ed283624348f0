/** What operators ask about repair, and the repair they begin (`coterie repair`). */
import { CoterieError } from '../../../core/base/errors.ts';
import { partitionId } from '../../../core/base/ids.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import { uintArgument } from '../../runtime/capability/admin-commands.ts';
import type { AdminCommands } from '../../runtime/capability/admin-commands.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import { siteLabel } from '../../runtime/ring/rings.ts';
import type { ExchangeDesk, ExchangeProgress } from './exchange-desk.ts';
import type {
  ExchangeReport,
  ReadRepairReport,
  ScrubReport,
  Status,
} from '../../runtime/telemetry/status.ts';
import type { RepairProgress } from './repair-run.ts';

type RepairParts = {
  readonly self: NodeId;
  readonly ring: RingView;
  readonly exchanges: ExchangeDesk;
  readonly catchUpExchanger: Pick<ExchangeDesk, 'underWay'>;
  readonly status: () => Status;
};

/** The answer to `repair.status`. */
export type RepairStatus = {
  readonly node: NodeId;
  /** Absent in a cluster of one site. A repair compares the node with others of its site. */
  readonly site?: string;
  /** Partitions that are being refilled: reads of them are answered by the other owners (C7). */
  readonly incomplete: number;
  /** Rows found damaged since the start. */
  readonly damaged: number;
  readonly peers: readonly ExchangeReport[];
  readonly scrub: ScrubReport;
  readonly readRepairs: ReadRepairReport;
  /** The comparison under way. */
  readonly underWay?: ExchangeProgress;
  /** The newest repair that an operator asked for. */
  readonly run?: RepairProgress;
};

const repairStatusOf = (parts: RepairParts): RepairStatus => {
  const { self, ring, exchanges, catchUpExchanger, status } = parts;
  const { incomplete, damaged, repair, scrub, readRepairs } = status();
  const underWay = catchUpExchanger.underWay ?? exchanges.underWay;
  const run = exchanges.repairProgress();
  return {
    node: self,
    ...siteLabel(ring.inForce),
    incomplete,
    damaged,
    peers: repair,
    scrub,
    readRepairs,
    ...(underWay === undefined ? {} : { underWay }),
    ...(run === undefined ? {} : { run }),
  };
};

export const repairCommands = (parts: RepairParts): AdminCommands => ({
  'repair.status': (_, answer) => answer(repairStatusOf(parts)),
  /** `partition`: only this one; `sinceMs`: leave out co-owners found equal within it. */
  'repair.start': (args, answer) => {
    const { ring, exchanges, self } = parts;
    const partition = uintArgument(args, 'partition', ring.inForce.partitions);
    const sinceMs = uintArgument(args, 'sinceMs');
    const only = partition === undefined ? undefined : partitionId(partition);
    if (only !== undefined && !ring.isOwner(only)) {
      const owners = ring.ownersIn(only);
      const message = `${self} does not own partition ${partition}: ask ${owners.join(' or ')}`;
      throw new CoterieError('BAD_ARGUMENT', message, { owners });
    }
    exchanges.repair(only, sinceMs);
    answer(repairStatusOf(parts));
  },
});
