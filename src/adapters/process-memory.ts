/** What the system and V8 say about the memory of this process. */
import { totalmem } from 'node:os';

/** The memory limit of the container or control group; undefined if there is none. */
export const containerBytes = (): number | undefined => {
  // Without a limit, versions of Node.js say undefined, 0, or more than the machine has.
  const bytes = process.constrainedMemory();
  return bytes > 0 && bytes < totalmem() ? bytes : undefined;
};
