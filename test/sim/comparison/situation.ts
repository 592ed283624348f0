/** What a situation is. The application's node is the first, and its rival's is the second. */
import type { ConnectOptions } from '../../../src/client/calls/options.ts';
import type { Machines, Testbed } from '../latency/testbed.ts';
import type { Kind } from './kind.ts';

/** The machines are fast, so that the calls of all kinds together do not overload them. */
export const SLOWDOWN = 0.2;

export type Situation = {
  /** How the cluster differs from three healthy nodes. */
  readonly machines?: Partial<Machines>;
  /** The token of all clients. */
  readonly token?: string;
  /** The options of the clients that make the calls. Each client has a `user` of its own. */
  readonly client?: (user: string) => ConnectOptions;
  /** Runs before any client connects. */
  readonly arrange?: (testbed: Testbed) => void;
  /** Runs after the kinds are prepared, and ends before the first call. */
  readonly before?: (testbed: Testbed) => unknown;
  /** Starts with the first call. It resolves once the fault is over, and has been undone. */
  readonly strike?: (testbed: Testbed) => unknown;
  /** Each kind gets a cluster of its own, and its bytes are counted. */
  readonly isAlone?: true;
  /** Default: 100. */
  readonly valueBytes?: number;
  /** Default: `KINDS`. */
  readonly kinds?: Record<string, Kind>;
};
