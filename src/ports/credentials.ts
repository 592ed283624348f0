/** What secures a node: the paths of its files, and what was read from them. */
import type { TokenEntry } from '../core/access/access.ts';
import type { SignedToken } from '../core/access/claims.ts';
import type { Issuers } from '../core/access/issuers.ts';

/** Paths. A certificate without a key is refused, and a CA without a certificate. */
export type SecurityFiles = {
  /** PEM, like the key and the CA. */
  readonly tlsCert?: string | undefined;
  readonly tlsKey?: string | undefined;
  /** Signs the certificates of nodes. If set, every node must show one that bears its id. */
  readonly tlsCa?: string | undefined;
  /**
   * One secret, or two lines while it is changed: the node proves itself by the first and accepts
   * both.
   */
  readonly secretFile?: string | undefined;
  /** Who may read and write what, as `coterie token add` writes it. */
  readonly tokensFile?: string | undefined;
};

/** PEM texts. */
export type TlsMaterial = {
  readonly cert: string;
  readonly key: string;
  /** Signs the certificates by which nodes recognise each other. */
  readonly ca?: string;
};

export type SignedTokens = {
  issuers(): Issuers;
  /** Checks the signature, but does not judge the claims. Text says why the token is refused. */
  verify(token: string): SignedToken | string;
};

export type Credentials = SignedTokens & {
  /** What in the files is obeyed as it is written, but was probably meant otherwise. */
  doubts(): readonly string[];
  tls(): TlsMaterial | undefined;
  /** When the certificate or its chain expires, ms since the epoch. */
  certificateEndsMs(): number | undefined;
  /** Why others refuse the certificate, if it is not valid at `nowMs` or for the URL `address`. */
  certificateFault(nowMs: number, address?: string): string | undefined;
  secrets(): readonly Uint8Array[];
  tokens(): readonly TokenEntry[];
  /** Reads all files again. Throws RangeError if one is invalid, and then changes nothing. */
  reload(): void;
};
