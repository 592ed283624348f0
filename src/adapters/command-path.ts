import { fileURLToPath } from 'node:url';

/** The file that runs `coterie`. The relative path is the same from here and from the bundle. */
export const COMMAND_PATH: string = fileURLToPath(new URL('../cli/main.js', import.meta.url));
