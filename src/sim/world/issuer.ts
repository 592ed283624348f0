/** Issues the tokens of simulated pages, which have claims but no real signature. */
import { claimsOf } from '../../core/access/claims.ts';
import { DEFAULT_AUDIENCE, parseIssuers } from '../../core/access/issuers.ts';
import type { WorldOptions } from './world.ts';

/** A page watches this many keys, so one dead connection can use up its limit of watches. */
export const PAGE_KEYS = 3;

const ISSUERS = parseIssuers({
  issuers: [
    {
      name: 'sim',
      key: 'none',
      lifetime: '1h',
      roles: ['read'],
      perSubject: { connections: 2, watches: PAGE_KEYS },
    },
  ],
  contextSecret: 's'.repeat(32),
});

export const tokenFor = (sub: string, prefixes: readonly string[], expiresAtMs: number): string => {
  const roles = prefixes.map((prefix) => `read:${prefix}`);
  const claims = JSON.stringify({ sub, aud: DEFAULT_AUDIENCE, roles, exp: expiresAtMs / 1000 });
  return `sim.${Buffer.from(claims).toString('base64url')}.sim`;
};

export const SIGNED_ACCESS: NonNullable<WorldOptions['access']> = {
  admit: () => 'unauthorized',
  signedTokens: {
    issuers: () => ISSUERS,
    verify: (token) => {
      const claims = claimsOf(
        JSON.parse(Buffer.from(token.split('.')[1]!, 'base64url').toString()),
      );
      return typeof claims === 'string' ? claims : { issuer: ISSUERS.list[0]!, claims };
    },
  },
};
