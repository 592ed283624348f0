/** The flags of Node.js for nodes of coterie. */
import { setFlagsFromString } from 'node:v8';

/**
 * For nodes we start ourselves; the files in `src/ops` pass the same. Both must be set before V8
 * starts.
 *
 * Nearly all that a request allocates dies young if the young generation has room for it. With 32
 * MiB a half, instead of the 16 of Node 20 and 22, the same requests cost about a tenth less CPU,
 * and a node under load holds up to 48 MiB more. Node 24 would take twice as much by itself.
 *
 * When a process has calmed down, V8's memory reducer shrinks its heap, and much of the compiled
 * code goes with it. The next burst then costs four times the CPU for its first seconds.
 */
export const NODE_FLAGS = ['--max-semi-space-size=32', '--no-memory-reducer'] as const;

/**
 * For every node of `coterie start`; programs that embed a node decide for themselves.
 *
 * V8 learns which places in the code make long-lived objects, and makes those in the old
 * generation. It judges by the first seconds, when many requests wait; later ones would then be
 * kept until a full collection. So this is off.
 *
 * V8 also starts a full collection when the old generation has grown by some MB. At twice what
 * survived the last one, collections are rare; at three times, the process takes many minutes to
 * reach its largest size (bench/HISTORY.md).
 */
export const tuneCollector = (): void => {
  setFlagsFromString('--no-allocation-site-pretenuring');
  setFlagsFromString('--heap-growing-percent=100');
};
