/**
 * Plain names for the states, events and timers of the machines. Records keep the names that the
 * code uses, so that older recordings still load; the page translates them when it draws.
 */
const PLAIN_NAMES: ReadonlyMap<string, string> = new Map([
  ['mint', 'assign dot'],
  ['minting', 'assigning dot'],
  ['replica.minted', 'dot.assigned'],
  ['mint.refused', 'dot.refused'],
  ['strong.read', 'read'],
  ['strong.prepare', 'prepare'],
  ['strong.accept', 'accept'],
  ['strong.request', 'queue for consensus'],
  ['patience', 'retry delay'],
  ['lingering', 'awaiting late replies'],
  ['linger', 'grace period'],
  ['quorumWon', 'quorum met'],
  ['quorumComplete', 'quorum met'],
  ['allAnswered', 'all answered'],
  ['allSettled', 'no key is open'],
  ['nobodyLeft', 'no owner left to ask'],
  ['isAwaited', 'was asked'],
  ['mayBeIsolated', 'no quorum'],
  ['isAsked', 'was asked'],
  ['nextMayApply', 'refused, and another node is left'],
  ['quorumLost', 'quorum impossible'],
  ['someoneHurries', 'sync wanted'],
  ['somethingWaits', 'writes buffered'],
  ['tooMuchWaits', 'buffer full'],
  ['slice.checked', 'batch.checked'],
  ['life', 'lifecycle'],
  ['batch.testified', 'batch.confirmed'],
  ['crashMemory', 'crash window'],
  ['book', 'gossip'],
  ['looking', 'measuring'],
  ['alone', 'no requests'],
  ['easy', 'low load'],
  ['close', 'near the limit'],
  ['pressed', 'over the limit'],
]);

const plainName = (name: string): string =>
  PLAIN_NAMES.get(name) ??
  name
    .split('.')
    .map((part) => PLAIN_NAMES.get(part) ?? part)
    .join('.');

/** Anti-entropy has two children, and its chart must tell their ends apart. */
const childEnd = (event: string): string => {
  if (event.endsWith('.routine.exchanging')) return 'exchange ended';
  return event.endsWith('.catchUp.exchanging') ? 'catch-up ended' : 'child finished';
};

/** Translates each name in `text`, which must come from a machine and never hold a user's key. */
export const inPlainWords = (text: string): string =>
  text.replace(/(?:xstate\.)?done\.actor\.\S+/, childEnd).replace(/[\w.]+/g, plainName);

/** A request's outcome is the type of its reply, which is `operated` for a command on a typed key. */
export const plainOutcome = (outcome: string): string =>
  outcome === 'operated' ? 'done' : outcome;

/** The value of a recorded field, as people see it. */
export const plainFact = (name: string, value: unknown): string =>
  name === 'outcome' ? plainOutcome(String(value)) : String(value);

/** `key` is the first of so many `keys`. */
export const keysText = (key: string, keys: number = 1): string =>
  keys > 1 ? `${key} and ${keys - 1} more` : key;
