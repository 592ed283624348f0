/**
 * The files that secure a node: certificate and key, cluster secret, client tokens. They are read
 * at start, and again on SIGHUP; if one is invalid then, nothing changes.
 */
import { X509Certificate } from 'node:crypto';
import { doubtsOfFields, doubtsOfTokens, parseTokens } from '../core/access/access.ts';
import type { TokenEntry } from '../core/access/access.ts';
import { parseIssuers } from '../core/access/issuers.ts';
import type { Issuers } from '../core/access/issuers.ts';
import { parseJson } from '../core/input/json.ts';
import type { Credentials, SecurityFiles, TlsMaterial } from '../ports/credentials.ts';
import { expiryMsOf, firstToExpire } from './certificate-chain.ts';
import { verifierOf } from './jwt.ts';
import { pemOfFile } from './pem-file.ts';
import { textOfFile } from './text-file.ts';
import { checkTls, whyNotCovered } from './tls.ts';

const SECRET_CHARACTERS_MIN = 32;
const SECRETS_MAX = 2;

/** Throws RangeError that names the setting and the file. */
export const openCredentials = (files: SecurityFiles): Credentials => {
  let read = readAll(files);
  return {
    tls: () => read.tls,
    certificateEndsMs: () => read.expiring && expiryMsOf(read.expiring),
    certificateFault: (nowMs, address) => {
      const { certificate, expiring } = read;
      if (certificate === undefined || expiring === undefined) return undefined;
      const { validFrom, validTo } = certificate;
      if (nowMs < Date.parse(validFrom)) return `not valid before ${validFrom}`;
      if (nowMs > Date.parse(validTo)) return `expired on ${validTo}`;
      if (nowMs > expiryMsOf(expiring)) {
        // Node.js gives an empty subject as undefined.
        const issuer = (expiring.subject ?? 'an issuer').replaceAll('\n', ', ');
        return `${issuer} in its chain expired on ${expiring.validTo}`;
      }
      return address === undefined ? undefined : whyNotCovered(certificate, address);
    },
    secrets: () => read.secrets,
    tokens: () => read.tokens,
    issuers: () => read.issuers,
    verify: (token) => read.verify(token),
    doubts: () => read.doubts,
    reload: () => {
      read = readAll(files);
    },
  };
};

const readAll = (files: SecurityFiles) => {
  const tls = tlsOf(files);
  const secrets = files.secretFile === undefined ? [] : secretsOf(files.secretFile);
  const file =
    files.tokensFile === undefined ? readTokens({ tokens: [] }) : tokensOf(files.tokensFile);
  const certificate = tls && new X509Certificate(tls.cert);
  return {
    ...file,
    tls,
    certificate,
    expiring: certificate && firstToExpire(certificate, tls),
    secrets,
    doubts: [...doubtsOfSecrets(secrets), ...file.doubts],
  };
};

/** An odd line stays the secret that it is: other nodes may prove themselves by it. */
const doubtsOfSecrets = (secrets: readonly Uint8Array[]): readonly string[] =>
  secrets.flatMap((secret) => {
    const text = Buffer.from(secret).toString();
    return ODD_SECRETS.filter(([sign]) => sign.test(text)).map(([, why]) => `secretFile: ${why}`);
  });

const ODD_SECRETS = [
  [/^(#|\/\/).* /, 'a line looks like a comment, but every line is accepted as a secret'],
  [
    /\r/,
    'a lone CR (carriage return) does not end a line, so the text before and after it is one secret',
  ],
  [
    /\0/,
    'a secret has NUL bytes, so the file may be UTF-16. It will not match the same secret saved as UTF-8.',
  ],
] as const;

const tlsOf = ({ tlsCert, tlsKey, tlsCa }: SecurityFiles): TlsMaterial | undefined => {
  if (tlsCert === undefined && tlsKey === undefined && tlsCa === undefined) return undefined;
  if (tlsCert === undefined || tlsKey === undefined) {
    throw new RangeError('tls.cert and tls.key must be set together');
  }
  const ca = tlsCa === undefined ? {} : { ca: pemOf('tls.ca', tlsCa) };
  const tls = { cert: pemOf('tls.cert', tlsCert), key: pemOf('tls.key', tlsKey), ...ca };
  try {
    checkTls(tls);
  } catch (error) {
    const paths = [tlsCert, tlsKey, ...(tlsCa === undefined ? [] : [tlsCa])].join(', ');
    throw new RangeError(`tls.cert, tls.key: ${paths}: ${(error as Error).message}`);
  }
  return tls;
};

const pemOf = (setting: string, path: string): string => textOf(setting, path, pemOfFile);

const secretsOf = (path: string): readonly Uint8Array[] => {
  const lines = textOf('secretFile', path)
    .split('\n')
    .map((line) => line.trim());
  const secrets = lines.filter((line) => line !== '');
  if (secrets.length === 0 || secrets.length > SECRETS_MAX) {
    throw new RangeError(
      `secretFile ${path}: expected one secret or two, found ${secrets.length} lines`,
    );
  }
  const short = secrets.find(({ length }) => length < SECRET_CHARACTERS_MIN);
  if (short !== undefined) {
    const found = `found ${short.length} in line ${lines.indexOf(short) + 1}`;
    throw new RangeError(
      `secretFile ${path}: a secret needs at least ${SECRET_CHARACTERS_MIN} characters, ${found}`,
    );
  }
  return secrets.map((secret) => new Uint8Array(Buffer.from(secret)));
};

type TokensFile = Pick<Credentials, 'verify'> & {
  readonly tokens: readonly TokenEntry[];
  readonly issuers: Issuers;
  readonly doubts: readonly string[];
};

/** `content` is the parsed JSON of a tokens file. Throws RangeError. */
export const readTokens = (content: unknown): TokensFile => {
  const tokens = parseTokens(content);
  const issuers = parseIssuers(content);
  const doubts = [...doubtsOfFields(content), ...doubtsOfTokens(content)];
  return { tokens, issuers, verify: verifierOf(issuers.list), doubts };
};

const tokensOf = (path: string): TokensFile => {
  const text = textOf('tokensFile', path);
  try {
    return readTokens(parseJson(text));
  } catch (error) {
    throw new RangeError(`tokensFile ${path}: ${(error as Error).message}`);
  }
};

const textOf = (setting: string, path: string, read = textOfFile): string => {
  try {
    return read(path);
  } catch (error) {
    throw new RangeError(`${setting}: ${(error as Error).message}`);
  }
};
