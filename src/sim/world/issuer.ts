/** The issuer of the simulated pages' tokens. They have claims, but no signature to compute. */
import { claimsOf } from '../../core/access/claims.ts';
import { DEFAULT_AUDIENCE, parseIssuers } from '../../core/access/issuers.ts';
import type { WorldOptions } from './world.ts';

/** A page watches so many keys. The limits are so low that one dead connection gets in its way. */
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
