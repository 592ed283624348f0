/**
 * The put id of a round of operations is made from its dot (RULES T5). Nobody retries a round, so
 * `seen` need not list it: the vector tells whether a record has seen it.
 */
import type { PutId } from '../base/ids.ts';
import type { Dot } from './vector.ts';

type OwnDot = Pick<Dot, 'actor' | 'n'>;

const wordAt = (hex: string, at: number): number => Number.parseInt(hex.slice(at, at + 8), 16);

const hexOfHalf = (word: number): string => (0x1_0000 | (word & 0xffff)).toString(16).slice(1);

const hexOfWord = (word: number): string => hexOfHalf(word >> 16) + hexOfHalf(word);

const firstWordOf = (actor: string): number => wordAt(actor, 0) ^ wordAt(actor, actor.length - 8);

/** The random start of the actor, XORed with the actor's number and with the dot's. */
export const roundIdOf = ({ actor, n }: OwnDot): PutId =>
  (hexOfWord(firstWordOf(actor)) + hexOfWord(wordAt(actor, 8) ^ n)) as PutId;

/** Whether `id` is that of a round of this actor, up to this dot. */
export const coversRound = ({ actor, n }: OwnDot, id: PutId): boolean =>
  (wordAt(id, 0) ^ firstWordOf(actor)) === 0 && (wordAt(id, 8) ^ wordAt(actor, 8)) >>> 0 <= n;
