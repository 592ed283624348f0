/** A test keeps this equal to the version in package.json, which a bundled node could not read. */
export const VERSION: string = '0.8.0';
