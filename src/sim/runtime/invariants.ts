/** The promises by name (letters: src/core/RULES.md), and the error that reports a broken one. */
export const INVARIANTS = {
  'no acknowledged write lost':
    'an applied write is in the record, or was seen by what replaced it',
  'no invention': 'a read returns only what was put',
  'refused is refused': 'a write refused for certain is nowhere',
  'no false sibling': 'no value stands beside one that has seen it; one put makes one sibling',
  'no resurrection': 'what a context covered never comes back',
  'dots are unique': 'no dot ever names two puts',
  'writers never repeat': 'no writer of a typed key gives one number to two writes',
  'vectors are bounded':
    'a record keeps at most K vector entries besides its siblings, and M seen puts',
  convergence: 'once the faults end, all owners of a key become equal, and so do their trees',
  'trees equal a rebuild': 'a Merkle tree equals one rebuilt from its rows',
  'hints drain': 'once the faults end, every hint for a living node is delivered',
  idle: 'a read of a converged cluster writes nothing',
  'acks are true': 'a node listed as holding a write holds it, on disk if it is listed so',
  'quorums are met': 'applied means w acks and dw durable ones, from owners if strict',
  'requests stay in their site': 'a put waits for no other site, unless its scope is all',
  'own writes are read': 'a node that acked a write shows it in its next read',
  'strict reads see strict writes': 'R + W > N, while no disk is lost',
  'degraded reads say so':
    'only a get that allows it is degraded, and it is told so unless R owners answered',
  'merging updates can read': 'a get that needs no owner is not refused once a node has answered',
  'conditions hold': 'no conditional put is applied against a conflicting write that it had to see',
  'refusals are true': 'a condition is called unmet only if there may be a conflicting write',
  'expired is invisible': 'no read shows a value expired by the clock of the node that answers',
  'nothing is hidden': 'a read shows every value it knows of that cannot have expired',
  'scans are complete': 'a key with an applied value that stays is in every later scan',
  'watchers never go back': 'between two resets, no state of a key follows a newer one',
  'watchers catch up': 'once the faults end, every watcher holds what a get returns',
  'holders get only their grants':
    'a page is told only what an unexpired token grants, and none from before its last renewal',
  'granted watches go on':
    'no watch of a page ends while its tokens grant it, and in calm it holds what a get returns',
  'links stay': 'on a faultless network, neither a second connection nor a twin ends a link in use',
  'messages keep their order':
    'a subscription gets the messages of one node in order, and none twice',
  'no subscriber is deaf':
    'over a sound link, a message reaches each confirmed subscription of its site that stays open',
  'messages arrive':
    'once the faults end, a message reaches every subscription, and is counted for those of its site',
  'ranges are complete': 'a page shows each row that a get would have to show, and as new',
  'ranges are in order': 'a page lists each row once, in order and within its bounds',
  'pages are full': 'a few deleted rows never make a page shorter than its limit',
  'typed keys keep every change':
    'an acknowledged increment, member or field stays until a SET, a delete or an expiry takes it',
  'rounds read the owners in reach':
    'an operation is applied on a degraded read only if fewer than R complete owners were in reach',
  'expiries survive a merge':
    'undeleted siblings that all have an expiry merge into a state that has one',
  'renewals in reach are heard':
    'no write in a site with fallbacks finds a key expired that an owner in reach holds renewed',
  'renewed keys stay': 'no sweep deletes a key whose renewal is on W disks',
  'only the cache gives way':
    'no key without an evict prefix is evicted, or refused for a full cache',
  'evictions are deletes':
    'a node that evicts a key holds a tombstone, which is replicated like that of a DEL',
  'no change counts twice': 'a counter holds each increment at most once',
  'removed stays removed': 'what a SET, a remove, a delete or the latest expiry saw is gone',
  'an add beats a remove': 'a member or field stays if no remove saw one of its adds',
  'the later string wins': 'no SET hides one that began after it had ended',
  'no write begins late':
    'a write whose outcome stayed unknown undoes nothing that began after its begin-by time',
  'small replies go first': 'no small reply is refused for the room that slow readers hold',
  'segments follow their record': 'a disk holds exactly the segments that its records name',
  'a list has one order': 'all readers see any two elements of a list in the same order',
  'commands agree with the value':
    'a command answers, and changes its key, as it would a new key with the same value',
  'transactions are whole':
    'a key holds all of a transaction or nothing, and no limit of its batch makes one fail',
  'watched keys lose no update':
    'under one order of a key, no two transactions replace one watched value, and a nil EXEC writes nothing',
  'one type everywhere': 'all owners of a typed key end with the same type and value',
  'strong keys are linearizable':
    'the operations on a strong key have one order, and its records show only states of that order',
  'strong keys return':
    'once the faults end every strong key answers, and only a lost majority needs an operator',
  'no item lost': 'a merge function keeps every item until a write that saw it takes it out',
  'no item returns': 'what was taken out stays out, whatever is merged later',
  'mergers answer':
    'a merge function does not throw, and uses neither the clock nor random numbers',
  ownership: 'once the faults end, each partition has min(N, members) distinct owners, as planned',
  'quorums overlap':
    'fewer than R complete owners ever lack a strict write, so every strict read sees it',
  'streams are whole':
    'all that a source held is on disk up to the cursor of its stream, and when its snapshot counts',
  'safe means caught up':
    'when the statuses are safe, each node has what its co-owners held when it started or returned',
  'former owners hold on': 'a former owner deletes a record only when every owner has it on disk',
  'a full disk stops no node':
    'a node that has begun to serve does not exit for lack of disk space',
  bounded: 'coordinators and hints stay below their caps',
  'the nursery empties': 'no coordinator outlives its request',
  'memory is returned': 'once its clients have gone, no node holds or reserves memory for them',
  'nothing is left running':
    'a stopped node has no timer and nothing unwritten, and an ended watch leaves no subscription',
  'calm reads succeed': 'with all nodes back every key can be read',
  progress: 'clients get answers, and once the faults end everything settles in time',
  'no crash': 'no actor crashes, no message is malformed, nothing throws',
} as const;

export type Invariant = keyof typeof INVARIANTS;

export class InvariantBroken extends Error {
  override readonly name = 'InvariantBroken';
  readonly invariant: Invariant;
  /** Empty if it is about no key. */
  readonly key: string;

  constructor(invariant: Invariant, key: string, message: string) {
    super(`${invariant}: ${message}`);
    this.invariant = invariant;
    this.key = key;
  }
}

/** Throws InvariantBroken unless `holds`. */
export const demand = (
  holds: boolean,
  invariant: Invariant,
  key: string,
  message: () => string,
): void => {
  if (!holds) throw new InvariantBroken(invariant, key, message());
};
