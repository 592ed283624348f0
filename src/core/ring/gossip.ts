/**
 * Gossip of the membership history as a pure exchange (paper § 4.8): digests first, then only what
 * the other side lacks. Idempotent, so lost, repeated or reordered messages cost at most a round.
 *
 *   a ──digest──▶ b   equal: nothing more
 *   a ◀──known + announcements── b   ──events a lacks…──▶ and the same the other way
 */
import {
  digestText,
  eventsMissing,
  knownOf,
  mergeAnnouncements,
  mergeHistories,
} from './members.ts';
import type { Announcement, History, Known, MembershipEvent } from './members.ts';

export type Book = {
  readonly history: History;
  readonly announcements: readonly Announcement[];
};

export type GossipMessage =
  | { readonly type: 'gossip.digest'; readonly digest: string }
  | {
      readonly type: 'gossip.known';
      readonly known: Known;
      readonly announcements: readonly Announcement[];
      /** Whether the receiver should answer with what it knows. */
      readonly answer: boolean;
    }
  | { readonly type: 'gossip.events'; readonly events: readonly MembershipEvent[] };

/** 16 hex digits, equal for equal books: all that a quiet round sends. */
export const digestOf = (book: Book): string => {
  const known = digests.get(book);
  if (known !== undefined) return known;
  const digest = fingerprint(digestText(book.history, book.announcements));
  digests.set(book, digest);
  return digest;
};

/** Books are replaced, never changed. */
const digests = new WeakMap<Book, string>();

/** Two 32-bit hashes with different multipliers; no defence against deliberate collisions. */
const fingerprint = (text: string): string => {
  let [high, low] = [0x2545f491, 0x9e3779b9];
  for (let i = 0; i < text.length; i++) {
    high = Math.imul(high ^ text.charCodeAt(i), 0x01000193);
    low = Math.imul(low ^ text.charCodeAt(i), 0x85ebca77);
    low ^= low >>> 15;
  }
  const hex = (half: number): string => (half >>> 0).toString(16).padStart(8, '0');
  return hex(high ^ (high >>> 16)) + hex(low ^ (low >>> 13));
};

/** The replies to `message`, and the book after it: the same object if there was nothing new. */
export const hear = (
  book: Book,
  message: GossipMessage,
): { readonly book: Book; readonly replies: readonly GossipMessage[] } => {
  switch (message.type) {
    case 'gossip.digest':
      return { book, replies: message.digest === digestOf(book) ? [] : [knowledge(book, true)] };
    case 'gossip.known': {
      const missing = eventsMissing(book.history, message.known);
      const learned = withBook(book, [], message.announcements);
      const replies: GossipMessage[] = [];
      if (missing.length > 0) replies.push({ type: 'gossip.events', events: missing });
      if (message.answer) replies.push(knowledge(learned, false));
      return { book: learned, replies };
    }
    case 'gossip.events':
      return { book: withBook(book, message.events, []), replies: [] };
  }
};

export const withBook = (
  book: Book,
  events: readonly MembershipEvent[],
  announcements: readonly Announcement[],
): Book => {
  const history = mergeHistories(book.history, events);
  const merged = mergeAnnouncements(book.announcements, announcements);
  const same =
    history === book.history && digestText([], merged) === digestText([], book.announcements);
  return same ? book : { history, announcements: merged };
};

/** The events and announcements that `withBook` has added to `before`. */
export const addedTo = (before: Book, after: Book): Book => {
  const known = new Set([...before.history, ...before.announcements]);
  return {
    history: after.history.filter((event) => !known.has(event)),
    announcements: after.announcements.filter((announcement) => !known.has(announcement)),
  };
};

const knowledge = ({ history, announcements }: Book, answer: boolean): GossipMessage => ({
  type: 'gossip.known',
  known: knownOf(history),
  announcements,
  answer,
});
