/**
 * The properties that the browser bundle shortens. List only names that never leave it: not to a
 * program, a node, a stored value, the browser or an adapter. `test/client/bundle.test.ts` checks that.
 */
export const PRIVATE_NAMES: readonly string[] = [
  // Bytes and records.
  'byteString uint16 uint32 uint53 uint64 uint32At float64 skipVarint limitTo atEnd grown',
  'depthMax itemsMax mapEntriesMax mapKeyBytesMax headerEnd isTyped takeAll',
  // The machine of a get, and its host.
  'createMachine implementations assignment actions guards delays guard guardParams contextOf',
  'steps isFinal prepare ports tally reconciled fetching isLate candidates degradable',
  'downTo holders fastest mayHedge checkHealth delayMs',
  // Connections and retries.
  'isSent isSpeculative isUnrepeatable strongRetriesMax budget spend earn giveBack earlier asked',
  'problem openUntilMs untilMs sinceMs meanMs isUsed wasReady isIdle hasRoom mismatch',
  'knownCluster pingEveryMs admits sockets endOfTurn fraction',
  // Operations.
  'stamps heard heed counted onClose tryOf newPut newGet notice isStale replacedWith wholeOf',
  'readWith isBig underWay iterate onlyIf',
].flatMap((names) => names.split(' '));
