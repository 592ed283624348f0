/** The files in the directory of a closed store, sorted by name. */
export const STORE_FILES = [
  'coterie.mdb',
  ...(process.platform === 'linux' ? ['coterie.mdb-guard', 'coterie.mdb-guard-lock'] : []),
  'coterie.mdb-lock',
];
