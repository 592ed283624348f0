/** Words the steps of a recorded request for people. `--json` prints the recorded names. */
import type { InspectionRecord } from '../../inspector/data/records.ts';
import { plainFact } from '../../inspector/data/words.ts';

/** Phrases by the type and name of a step. Any other step is shown by its recorded name. */
const PHRASES: Readonly<Record<string, string>> = {
  'state minting': 'waiting for the local write',
  'state writing': 'waiting for replicas',
  'state reading': 'waiting for replicas',
  'state collecting': 'waiting for replicas',
  'state listing': 'waiting for replicas',
  'state awaiting': 'waiting for the node that it was forwarded to',
  'state queued': 'waiting to join other requests for this key',
  'state sharing': 'waiting for its batch to finish',
  'state asking': 'waiting for the other sites',
  'state lingering': 'replied, waiting for the remaining replicas',
  'state done': 'done',
  'did mint': 'writing a new version locally',
  'did sync': 'asking for a flush to disk',
  'sent sync': 'asked for a flush to disk on',
  'sent forward': 'forwarded to',
  'did operate': 'queued here with the other operations on this key',
  'sent operate': 'forwarded to be applied on',
  'sent operated': 'sent the result to',
  'heard operated': 'received the result from',
  'event operation.answered': 'the operation finished',
  'sent ask site': 'requested a quorum in another site from',
  'event site.answered': 'a site reached its quorum',
  'did reply': 'replying',
  'event replica.minted': 'new version written locally',
  'event mint.refused': 'the local write was refused',
  'event replica.answered': 'replica answered',
  'did read many': 'reading the local replicas',
  'sent read many': 'asked for many keys on',
  'sent copies.ask': 'asked for many keys on',
  'event copies.answered': 'replica answered',
  'did avoid': 'leaving the remaining keys to single gets',
  'event replica.refused': 'replica refused',
  'event replica.lost': 'replica is unreachable',
  'event replica.acked': 'replica acknowledged',
  'event batch.started': 'started in a batch of requests for this key',
  'event hedge.due': 'slower than usual, so a hedged request is allowed',
  'did hedge': 'sending a hedged request',
  'did hedge won': 'the hedged request won',
  'event batch.answered': 'its batch finished',
  'event after patience': 'still waiting after the time set by patienceMs',
  'state choosing': 'choosing the proposer',
  'state preparing': 'phase 1: waiting for promises',
  'state accepting': 'phase 2: waiting for acceptances',
  'did strong.request': 'queued here for consensus',
  'sent strong.request': 'handed to the proposer',
  'ended done': 'finished',
};

/** Where a machine means something else by the same name. */
const OWN_PHRASES: Readonly<Record<string, string>> = {
  'strong-request state awaiting': 'waiting for consensus',
  'strong-request event batch.started': 'consensus started',
  'operation state awaiting': 'waiting for it to be applied and replicated',
};

const phraseOf = ({ actor, type, what, peer }: InspectionRecord): string => {
  const step = `${type} ${what}`;
  const phrase = OWN_PHRASES[`${actor.split(' ')[0]} ${step}`] ?? PHRASES[step];
  if (phrase !== undefined) return peer === undefined ? phrase : `${phrase} ${peer}`;
  if (type === 'asked') return `a client asked for ${what}`;
  if (type === 'answered') return 'answered the client';
  if (type === 'born') return `started ${what}`;
  if (type === 'heard') return `received ${what} from ${peer}`;
  if (peer === undefined) return `${type} ${what}`;
  return `${type} ${what} to ${peer}`;
};

/** One step and its fields, without those that are empty. */
export const stepText = (record: InspectionRecord): string => {
  const fields = Object.entries(record.facts ?? {})
    .filter(([, value]) => String(value) !== '')
    .map(([name, value]) => `${name}=${plainFact(name, value)}`);
  return [phraseOf(record), ...fields].join(' ');
};
