/**
 * What a guest may ask and see. A guest is a viewer without an admin's token, at a node that has a
 * tokens file. The node that serves the viewer applies this to the answers of all nodes.
 */
import type { Ask, Facts, InspectionRecord, Tell } from './data/records.ts';

const HIDDEN = '(hidden)';

/** The other questions read keys or values. The context of an actor holds the keys that it works on. */
const OPEN_QUESTIONS: ReadonlySet<Ask['type']> = new Set([
  'ring',
  'history',
  'story',
  'summary',
  'fault',
]);

/** The facts whose text never holds a key. All other text is hidden, since errors quote keys. */
const OPEN_FACTS: ReadonlySet<string> = new Set(
  `acceptors acked acks actor answers asked avoided candidates code command commands coordinators down
   durable from hedgeFor hintFor holds node nodes objection of op outcome owners peer peers prepare
   purpose refused request role site sites story suspect target votes want`.split(/\s+/),
);

/** The page needs these texts: the size of a put's value, and the type of a gossip message. */
const OPEN_TEXTS: ReadonlyMap<string, RegExp> = new Map([
  ['value', /^(\d+ bytes|tombstone)$/],
  ['message', /^gossip\.\w+$/],
]);

export const mayGuestAsk = ({ type }: Ask): boolean => OPEN_QUESTIONS.has(type);

/** `tell` without keys, and without any text that may quote one. */
export const toldToGuest = (tell: Tell): Tell => {
  switch (tell.type) {
    case 'records':
      return {
        ...tell,
        records: tell.records.map(recordForGuest),
        stories: tell.stories.map((story) => ({ ...story, key: HIDDEN })),
      };
    case 'gauges':
      return { ...tell, gauges: { ...tell.gauges, hotKeys: [] } };
    case 'answer':
      // Of the open questions, only that for a story is answered with a list, which holds records.
      return Array.isArray(tell.answer)
        ? { ...tell, answer: tell.answer.map(recordForGuest) }
        : tell;
    default:
      return tell;
  }
};

const recordForGuest = (record: InspectionRecord): InspectionRecord => {
  if (record.facts === undefined) return record;
  const facts = Object.entries(record.facts).map(
    ([name, fact]) => [name, isOpen(name, fact) ? fact : HIDDEN] as const,
  );
  return { ...record, facts: Object.fromEntries(facts) };
};

const isOpen = (name: string, fact: Facts[string]): boolean =>
  typeof fact === 'number' ||
  typeof fact === 'boolean' ||
  OPEN_FACTS.has(name) ||
  OPEN_TEXTS.get(name)?.test(String(fact)) === true;
