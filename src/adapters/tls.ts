/**
 * TLS. A node serves with its certificate and, if nodes identify each other by certificate, also
 * dials with it. The names in a peer's certificate are the common name of its subject and its DNS
 * names; one must be the peer's node id (checked in src/node/cluster/peers/handshake.ts).
 */
import { X509Certificate, createPrivateKey } from 'node:crypto';
import { createServer } from 'node:http';
import type { IncomingMessage, Server, ServerOptions } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { Server as TlsServer } from 'node:https';
import type { Server as TcpServer, Socket } from 'node:net';
import { TLSSocket, checkServerIdentity, createSecureContext } from 'node:tls';
import type { SecureContextOptions } from 'node:tls';
import type { TlsMaterial } from '../ports/credentials.ts';
import type { Connection } from '../ports/links.ts';
import { certificateBlocksOf, certificatesIn } from './certificate-chain.ts';
import { isWildcard } from './strangers.ts';

/**
 * Throws an error if the certificate, its key or the CA cannot be used. OpenSSL alone would accept a
 * key of another kind than the certificate's, pass over what it cannot read in the CA, and take an
 * empty text for none: it would then trust every public CA.
 */
export const checkTls = (tls: TlsMaterial): void => {
  const hasKey = (pem: string): boolean => pem.includes('PRIVATE KEY-----');
  const hasCertificate = (pem: string): boolean => pem.includes('CERTIFICATE-----');
  if (!hasKey(tls.key) && hasKey(tls.cert) && hasCertificate(tls.key)) {
    throw new Error('the certificate and the key are swapped');
  }
  if (!hasCertificate(tls.cert)) {
    throw new Error(`expected a PEM certificate in tls.cert, found ${contentOf(tls.cert)}`);
  }
  if (!hasKey(tls.key)) {
    throw new Error(`expected a PEM private key in tls.key, found ${contentOf(tls.key)}`);
  }
  if (tls.key.includes('ENCRYPTED')) throw new Error('the key must have no passphrase');
  const key = createPrivateKey(tls.key);
  if (!new X509Certificate(tls.cert).checkPrivateKey(key)) {
    throw new Error(
      certificatesIn(tls.cert).some((each) => each.checkPrivateKey(key))
        ? "the chain in tls.cert is in the wrong order. Put the node's certificate first, and then its issuers."
        : 'the key does not belong to the certificate',
    );
  }
  if (tls.ca !== undefined) {
    const authorities = certificateBlocksOf(tls.ca);
    if (authorities.length === 0) throw new Error('there is no certificate in the CA');
    const certificates = authorities.map((each) => new X509Certificate(each));
    // Node.js lets no server trust an authority without the one that signed it.
    if (!certificates.some((each) => each.checkIssued(each))) {
      throw new Error(
        'there is no root certificate in the CA file. Add the root certificate that signed the others.',
      );
    }
  }
  createSecureContext(contextOf(tls));
};

const contentOf = (pem: string): string =>
  /-----BEGIN ([A-Z0-9 ]+)-----/.exec(pem)?.[1] ?? 'no start line (-----BEGIN)';

/** Makes the check that a client of Node.js makes when it connects to the URL `address`. */
export const whyNotCovered = (
  certificate: X509Certificate,
  address: string,
): string | undefined => {
  const { protocol, hostname } = new URL(address);
  const host = hostname.replace(/^\[|\]$/g, '');
  if (protocol !== 'wss:' || isWildcard(host)) return undefined;
  if (checkServerIdentity(host, certificate.toLegacyObject()) === undefined) return undefined;
  const names = certificate.subjectAltName ?? 'no subjectAltName';
  return `does not cover ${host}, the advertised address (it has ${names})`;
};

/** The codes by which Node.js reports a failed handshake, or OpenSSL a certificate that it rejects. */
const TLS_ERROR_CODE =
  /CERT|^ERR_(TLS|SSL)_|^EPROTO$|^UNABLE_TO_|^INVALID_(CA|PURPOSE)$|^PATH_LENGTH_EXCEEDED$/;

/** Why TLS refused a dial, in one line; undefined if `error` has another cause. */
export const tlsRefusalOf = ({ code = '', message }: NodeJS.ErrnoException): string | undefined => {
  if (!TLS_ERROR_CODE.test(code)) return undefined;
  // OpenSSL puts its reason between an address in memory and a place in its source.
  return /SSL routines:[^:]*:([^:]+)/.exec(message)?.[1] ?? message.trim();
};

export const openServer = (
  tls: TlsMaterial | undefined,
  options: ServerOptions,
  handshakeTimeoutMs: number,
): Server | TlsServer => {
  if (tls === undefined) return createServer(options);
  const server = createTlsServer({
    ...options,
    ...contextOf(tls),
    handshakeTimeout: handshakeTimeoutMs,
    // Clients have none, and a node's is checked once the node has said who it is.
    requestCert: tls.ca !== undefined,
    rejectUnauthorized: false,
  });
  // A client that does not speak TLS loses its socket; nothing else happens.
  server.on('tlsClientError', (_error, socket) => socket.destroy());
  return server;
};

/** Changes the certificate for new connections. */
export const renewServer = (server: TcpServer | TlsServer, tls: TlsMaterial): void => {
  if ('setSecureContext' in server) server.setSecureContext(contextOf(tls));
};

/** The TLS options for dialling another node; the usual ones without a CA of our own. */
export const dialOptionsOf = (tls: TlsMaterial | undefined) =>
  tls?.ca === undefined
    ? {}
    : // The certificate names the node id, not the address.
      { ...contextOf(tls), checkServerIdentity: () => undefined };

/** The names in the other side's certificate, or why it is not trusted; neither without one. */
export const certificateOf = (
  socket: Socket | IncomingMessage['socket'],
): Pick<Connection, 'names' | 'distrust'> => {
  if (!(socket instanceof TLSSocket)) return {};
  const { subject, subjectaltname } = socket.getPeerCertificate();
  if (!socket.authorized) {
    return subject === undefined ? {} : { distrust: String(socket.authorizationError) };
  }
  const alternatives = (subjectaltname ?? '')
    .split(', ')
    .flatMap((each) => (each.startsWith('DNS:') ? [each.slice(4)] : []));
  const common = (subject as { readonly CN?: string | readonly string[] } | undefined)?.CN ?? [];
  return { names: [...(typeof common === 'string' ? [common] : common), ...alternatives] };
};

export const contextOf = ({ cert, key, ca }: TlsMaterial): SecureContextOptions => ({
  cert,
  key,
  minVersion: 'TLSv1.2',
  ...(ca === undefined ? {} : { ca }),
});
