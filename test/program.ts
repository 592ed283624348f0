/** Runs the text of a module in a process of its own. */

export const NO_ULIMIT = 'Windows has no limit on the size of files to imitate a full disk';

/** Returns the arguments of `spawn`. `fileBlocksMax` is the value of `ulimit -f`, and needs Unix. */
export const commandFor = (code: string, fileBlocksMax?: number): [string, string[]] => {
  const args = ['--input-type=module', '--eval', code];
  if (fileBlocksMax === undefined) return [process.execPath, args];
  return ['sh', ['-c', `ulimit -f ${fileBlocksMax}; exec "$0" "$@"`, process.execPath, ...args]];
};
