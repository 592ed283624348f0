import * as assert from 'node:assert/strict';
import { X509Certificate, createPrivateKey } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { openCredentials } from '../../src/adapters/credentials.ts';
import { N1_KEY, N2_KEY, OLD_N1_CERT } from '../live/certificates.ts';
import { suite } from '../suite.ts';
import {
  CROSS_2085,
  ISSUER_2090,
  ISSUER_2120,
  LEAF_2126,
  NAMESAKE_2125,
  OLD_ROOT_2080,
  ROOT_2110,
} from './chain-certificates.ts';

const test = suite('certificate chains');
let dir;
test.before.each(() => void (dir = mkdtempSync(join(tmpdir(), 'coterie-chain-'))));
test.after.each(() => rmSync(dir, { recursive: true, force: true }));

const opened = (contents) => {
  const files = {};
  for (const [name, content] of Object.entries({ tlsKey: N1_KEY, ...contents })) {
    if (content === undefined) continue;
    files[name] = join(dir, name);
    writeFileSync(files[name], content);
  }
  return openCredentials(files);
};

test('a chain ends with the first expiry on its longest-lived path', () => {
  const request = '-----BEGIN CERTIFICATE REQUEST-----\nAAAA\n-----END CERTIFICATE REQUEST-----\n';
  for (const [why, year, issuers, tlsCa] of [
    ['no issuer is known', 2126, ''],
    ['an intermediate', 2090, ISSUER_2090],
    ['an intermediate in the CA file', 2090, '', ROOT_2110 + ISSUER_2090],
    ['a predecessor in the CA file', 2090, ISSUER_2120, ROOT_2110 + ISSUER_2090],
    ['both in the CA file', 2110, '', ROOT_2110 + ISSUER_2090 + ISSUER_2120],
    ['the root', 2110, ISSUER_2120, ROOT_2110],
    ['a renewed intermediate', 2120, ISSUER_2090 + ISSUER_2120],
    ['only the old root is trusted', 2080, ISSUER_2120 + CROSS_2085, OLD_ROOT_2080],
    ['both roots are trusted', 2110, ISSUER_2120 + CROSS_2085, OLD_ROOT_2080 + ROOT_2110],
    ['unrelated certificates', 2110, OLD_N1_CERT + ISSUER_2120, OLD_ROOT_2080 + ROOT_2110],
    ['a namesake', 2090, NAMESAKE_2125 + ISSUER_2090],
    ['other blocks', 2090, request + N1_KEY + ISSUER_2090],
  ]) {
    const endsMs = opened({ tlsCert: LEAF_2126 + issuers, tlsCa }).certificateEndsMs();
    assert.equal(new Date(endsMs).getUTCFullYear(), year, why);
  }
});

test('the fault of a chain names the issuer that has expired', () => {
  const credentials = opened({ tlsCert: LEAF_2126 + ISSUER_2090 });
  assert.equal(credentials.certificateFault(Date.UTC(2089, 0)), undefined);
  assert.match(
    credentials.certificateFault(Date.UTC(2091, 0)),
    /^CN=issuer in its chain expired on .* 2090 GMT$/,
  );
});

test('a DER file and a chain in reverse order are refused as such', () => {
  const der = new X509Certificate(ROOT_2110).raw;
  const tlsKey = createPrivateKey(N1_KEY).export({ format: 'der', type: 'pkcs8' });
  for (const [contents, message] of [
    [{ tlsCert: der }, /tls\.cert: expected PEM in .*tlsCert, found DER.*openssl/],
    [{ tlsKey }, /tls\.key: expected PEM in .*tlsKey, found DER/],
    [{ tlsCa: der }, /tls\.ca: expected PEM in .*tlsCa, found DER/],
    [{ tlsCert: Buffer.from(`\ufeff${LEAF_2126}`, 'utf16le') }, /save it as UTF-8/],
    [{ tlsCert: ROOT_2110 + ISSUER_2090 + LEAF_2126 }, /chain in tls\.cert is in the wrong order/],
    [{ tlsCert: LEAF_2126 + ISSUER_2090, tlsKey: N2_KEY }, /key does not belong/],
  ]) {
    assert.throws(() => opened({ tlsCert: LEAF_2126, ...contents }), message);
  }
});

test('without a CA file, the chain ends in the CAs that this process trusts', () => {
  const usual = getCACertificates();
  setDefaultCACertificates([ROOT_2110]);
  try {
    const endsMs = opened({ tlsCert: LEAF_2126 + ISSUER_2120 }).certificateEndsMs();
    assert.equal(new Date(endsMs).getUTCFullYear(), 2110);
  } finally {
    setDefaultCACertificates(usual);
  }
});

test.run();
