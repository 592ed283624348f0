/** The flags and the environment of a test's process, which save CPU time in short-lived processes. */
import type { Group } from './groups.ts';

export type NodeSettings = { readonly flags: readonly string[]; readonly env: NodeJS.ProcessEnv };

/**
 * Node 20 has only V8's most expensive optimizing compiler, and a test ends before most of that work
 * pays off. Processes that a test forks inherit these flags.
 */
const FLAGS: readonly string[] = process.versions.node.startsWith('20.')
  ? ['--interrupt-budget=400000', '--no-turbo-inlining']
  : [];

export const settingsFor = (group: Group): NodeSettings => ({
  flags: FLAGS,
  // Node 20 parses these certificates at every start, and only a package registry needs them.
  env: group.installsPackages ? process.env : { ...process.env, NODE_EXTRA_CA_CERTS: undefined },
});
