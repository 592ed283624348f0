/**
 * What the bearer of a token may do. Tokens are stored as hashes: HMAC-SHA-256 under a fixed word,
 * enough for 256 random bits. Each request looks its token up again, so that a token removed from
 * the file is invalid as soon as the file is loaded.
 */
import { allows } from '../../core/access/access.ts';
import type { Need, TokenEntry } from '../../core/access/access.ts';
import { CoterieError, unreachable } from '../../core/base/errors.ts';
import { hexOf } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { isReadOnly } from '../../core/datatypes/operation.ts';
import { Rate } from '../../core/load/rate.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Digest } from '../../ports/digest.ts';
import type { HandledRequest } from '../../wire/client-messages.ts';

/** What one connection may do. */
export type ClientAccess = {
  /** Whose token it is, for logs. */
  readonly name: string;
  readonly isValid: () => boolean;
  /** Why this request is refused, if it is; `unauthorized`: the token is no longer valid. */
  readonly refusalOf: (request: HandledRequest) => CoterieError | 'unauthorized' | undefined;
  /** The same for a request that is under way, which does not count towards the rate again. */
  readonly denialOf: (request: HandledRequest) => CoterieError | 'unauthorized' | undefined;
  /** Why the token does not grant all of `needs`, if so. */
  readonly denialOfNeeds: (needs: readonly Need[]) => CoterieError | 'unauthorized' | undefined;
  /** Counts requests against the token's rate and returns 0, or returns the ms to wait for them. */
  readonly takeRate: (count: number) => number;
};

export type Admit = (token: string | undefined) => ClientAccess | 'unauthorized';

const utf8 = new TextEncoder();
const HASH_WORD = utf8.encode('coterie token');

export const tokenHash = (digest: Digest, token: string): string =>
  hexOf(digest.keyed(HASH_WORD, utf8.encode(token)));

/** `tokens` returns the currently valid ones. */
export const accessBy = (
  tokens: () => readonly TokenEntry[],
  { clock, digest }: { readonly clock: Clock; readonly digest: Digest },
): Admit => {
  let list: readonly TokenEntry[] = [];
  let byHash = new Map<string, TokenEntry>();
  const rates = new Map<string, Rate>();
  const entryOf = (hash: string): TokenEntry | undefined => {
    const now = tokens();
    if (now !== list) {
      list = now;
      byHash = new Map(now.map((entry) => [entry.hash, entry]));
      rates.clear();
    }
    const entry = byHash.get(hash);
    const expired = entry?.expiresAtMs !== undefined && entry.expiresAtMs <= clock.wallMs();
    return expired ? undefined : entry;
  };
  const rateOf = (hash: string, perSecond: number): Rate => {
    const known = rates.get(hash) ?? new Rate(perSecond, clock.monotonicMs());
    rates.set(hash, known);
    return known;
  };
  return (token) => {
    const hash = tokenHash(digest, token ?? '');
    const admitted = entryOf(hash);
    if (token === undefined || admitted === undefined) return 'unauthorized';
    const denialOfNeeds: ClientAccess['denialOfNeeds'] = (needs) => {
      const entry = entryOf(hash);
      return entry === undefined ? 'unauthorized' : denialBy(entry, needs);
    };
    const takeRate = (count: number): number => {
      const perSecond = entryOf(hash)?.requestsPerSecondMax;
      if (perSecond === undefined) return 0;
      return rateOf(hash, perSecond).take(perSecond, clock.monotonicMs(), count);
    };
    return {
      name: admitted.name,
      isValid: () => entryOf(hash) !== undefined,
      denialOfNeeds,
      takeRate,
      denialOf: (request) => denialOfNeeds(needsOf(request)),
      refusalOf: (request) => {
        const entry = entryOf(hash);
        if (entry === undefined) return 'unauthorized';
        const needs = needsOf(request);
        const denial = denialBy(entry, needs);
        if (denial !== undefined) return denial;
        const { requestsPerSecondMax: perSecond } = entry;
        if (perSecond === undefined) return undefined;
        // A request for many keys counts as many.
        const retryAfterMs = takeRate(needs.length);
        return retryAfterMs === 0
          ? undefined
          : tooFast(`the token ${entry.name}`, perSecond, retryAfterMs);
      },
    };
  };
};

export const tooFast = (who: string, perSecond: number, retryAfterMs: number): CoterieError =>
  new CoterieError('OVERLOADED', `${who} may send at most ${perSecond} requests a second`, {
    retryAfterMs,
  });

const denialBy = (
  { name, grants }: TokenEntry,
  needs: readonly Need[],
): CoterieError | undefined => {
  const need = needs.find((each) => !allows(grants, each));
  if (need === undefined) return undefined;
  const wanted = need.type === 'anyone' ? 'access' : need.role;
  return new CoterieError('FORBIDDEN', `the token ${name} does not grant ${wanted} here`);
};

/** Every key needs its own grant. */
const needsOf = (request: HandledRequest): readonly Need[] => {
  switch (request.type) {
    case 'get':
    case 'replica-get':
    case 'repair':
    case 'watch':
      return [{ type: 'role', role: 'read', key: request.key }];
    case 'put':
      return [{ type: 'role', role: 'write', key: request.key }];
    case 'operate':
      return [{ type: 'role', role: isReadOnly(request) ? 'read' : 'write', key: request.key }];
    case 'get-many':
    case 'put-many':
      return request.requests.flatMap(needsOf);
    case 'range':
    case 'watch-group':
      return [{ type: 'role', role: 'read', key: request.group }];
    case 'scan':
      // It may show any key.
      return [{ type: 'role', role: 'read', key: ALL_KEYS }];
    case 'ring':
    case 'status':
      return [{ type: 'anyone' }];
    case 'admin':
      return [{ type: 'role', role: 'admin' }];
    default:
      return unreachable(request);
  }
};

/** Only the empty prefix matches it. */
const ALL_KEYS = '' as Key;
