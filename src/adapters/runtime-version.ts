/** Checks the version of Node.js. */

/** The major version that `engines` in package.json requires. */
const NODE_MAJOR_MIN = 26;

/** Returns why this runtime is too old, or undefined. Bun and Deno report an emulated version. */
export const runtimeRefusal = (
  versions: NodeJS.ProcessVersions = process.versions,
): string | undefined =>
  'bun' in versions || 'deno' in versions || Number.parseInt(versions.node) >= NODE_MAJOR_MIN
    ? undefined
    : `coterie needs Node.js ${NODE_MAJOR_MIN} or later, but this is ${versions.node}. Upgrade Node.js.`;
