/** All rows of the meta table, in one list, so that no name is used twice. */
const MEANINGS = {
  self: 'who this node is, and how its last life ended (book-store.ts)',
  complete: 'partitions of which it has every record (completeness.ts)',
  birthmark: 'the file in which those marks are valid',
  lost: '1 until every peer was found to know of no more moves than this file',
  generation: 'a name that changes whenever records are lost (completeness.ts)',
  cursors: 'how far each unfinished stream has come (cursors.ts)',
  progress: 'the number of commits with records (witness.ts)',
  remembered: 'the same number of each peer',
  lives: 'the lives of this directory, and that number at the end of each (lives.ts)',
  round: 'the current round of forgetting deletes, and the last this disk was in (reap-rounds.ts)',
  forgotten: 'the last round that forgot something here, written in the same commit',
  returns: 'how long each removed node may still come back (return-windows.ts)',
  passed: 'the time that had passed for certain at the last commit (passed-time.ts)',
  features: 'the cluster features that each peer last announced (announced-features.ts)',
  due: 'with a partition after it: when its leaves need a sweep or a reap round (due-index.ts)',
  swept: 'when the strong rows of each shard need their sweep (sweep-times.ts)',
  scrubbed: 'the leaf at which the scrub goes on after a restart (scrub-service.ts)',
  restarts: 'for how long restarts have prevented purging (owner-starts.ts)',
  checksums: 'those of the other rows here, and of the table `members` (checksums.ts)',
} as const;

const utf8 = new TextEncoder();

/** The key of each row. */
export const META = Object.fromEntries(
  Object.keys(MEANINGS).map((name) => [name, utf8.encode(name)]),
) as Readonly<Record<keyof typeof MEANINGS, Uint8Array>>;

/** The birthmark that `--restored` writes, which no file has. */
export const RESTORED: Uint8Array = utf8.encode('restored');
