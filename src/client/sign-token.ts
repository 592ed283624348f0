/**
 * Signs the token with which a web page connects as its user. It runs on the application's server.
 */
import { createPrivateKey, sign } from 'node:crypto';
import type { KeyObject } from 'node:crypto';
import { TOKEN_CHARACTERS_MAX, claimsOf } from '../core/access/claims.ts';
import { DEFAULT_AUDIENCE } from '../core/access/issuers.ts';
import { CoterieError } from '../core/base/errors.ts';
import { checkSignOptions } from './calls/option-checks.ts';
import { nodeClock } from './transport/node-socket.ts';
import { inMs } from './datatypes/temporal.ts';
import type { Ttl } from './datatypes/temporal.ts';

export type SignOptions = {
  /** This is the PEM text of a private key of Ed25519 or P-256. */
  readonly privateKey: string | Uint8Array;
  /** This is the issuer's name in the nodes' tokens file. */
  readonly issuer: string;
  /** The subject names the user. All tokens of a subject share its limits. */
  readonly subject: string;
  /** Roles look like `write:user:42:` or `read:room:7:`. Each prefix ends with `:` or `/`. */
  readonly roles: readonly string[];
  /** The token lasts this long: at least 1,000 ms, and five minutes by default. */
  readonly ttlMs?: Ttl | undefined;
  /** The audience is `coterie` by default. */
  readonly audience?: string | undefined;
};

const TTL_MS = 5 * 60_000;
const CLOSED_ROLE = /^(read|write):.*[:/]$/s;

const refusal = (message: string): CoterieError => new CoterieError('BAD_ARGUMENT', message);

const keyOf = (pem: SignOptions['privateKey']): KeyObject => {
  try {
    const key = createPrivateKey(Buffer.from(pem));
    const isP256 = key.asymmetricKeyDetails?.namedCurve === 'prime256v1';
    if (isP256 || key.asymmetricKeyType === 'ed25519') return key;
  } catch {
    // OpenSSL's error speaks of ASN.1, so a clearer one is thrown below.
  }
  throw refusal('privateKey must be the PEM text of a private key of Ed25519 or P-256');
};

const encoded = (part: object): string => Buffer.from(JSON.stringify(part)).toString('base64url');

/** Returns a JWT. Throws CoterieError BAD_ARGUMENT. */
export const signToken = (options: SignOptions): string => {
  const { privateKey = null, issuer = null, subject = null, roles = null } = options ?? {};
  const ttlMs = inMs(options?.ttlMs);
  // A missing option is passed as null, since the check skips undefined ones.
  checkSignOptions({ ...options, privateKey, issuer, subject, roles, ttlMs });
  const open = options.roles.find((role) => !CLOSED_ROLE.test(role));
  if (open !== undefined) {
    throw refusal(
      `a role must look like read:PREFIX or write:PREFIX, found ${JSON.stringify(open)}. End the prefix with : or /, since user:4 would also cover user:42.`,
    );
  }
  const { audience = DEFAULT_AUDIENCE } = options;
  const nowMs = nodeClock.wallMs();
  const [iat, exp] = [Math.floor(nowMs / 1000), Math.ceil((nowMs + (ttlMs ?? TTL_MS)) / 1000)];
  const payload = { iss: issuer, sub: subject, aud: audience, iat, exp, roles };
  const claims = claimsOf(payload);
  if (typeof claims === 'string') throw refusal(claims);
  const key = keyOf(options.privateKey);
  const [alg, digest] = key.asymmetricKeyType === 'ec' ? ['ES256', 'sha256'] : ['EdDSA', null];
  const signed = `${encoded({ alg, typ: 'JWT' })}.${encoded(payload)}`;
  const signature = sign(digest, Buffer.from(signed), { key, dsaEncoding: 'ieee-p1363' });
  const token = `${signed}.${signature.toString('base64url')}`;
  if (token.length <= TOKEN_CHARACTERS_MAX) return token;
  throw refusal(
    `a token must have at most ${TOKEN_CHARACTERS_MAX} characters: give it fewer roles`,
  );
};
