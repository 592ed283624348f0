/** An issuer that signs whatever it is given, as an application in another language might. */
import { generateKeyPairSync, sign } from 'node:crypto';

export const encoded = (part) => Buffer.from(JSON.stringify(part)).toString('base64url');

export const newIssuer = (entry = {}) => {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const key = publicKey.export({ format: 'pem', type: 'spki' });
  const whole = {
    name: 'shop',
    key,
    lifetime: '15m',
    roles: ['write:user:', 'read:room:'],
    ...entry,
  };
  const signed = (claims, header = { alg: 'EdDSA' }) => {
    const text = `${encoded(header)}.${encoded({ iss: whole.name, aud: 'coterie', ...claims })}`;
    return `${text}.${sign(null, Buffer.from(text), privateKey).toString('base64url')}`;
  };
  return { entry: whole, signed, privateKey: privateKey.export({ format: 'pem', type: 'pkcs8' }) };
};

export const fileWith = (...issuers) => ({ tokens: [], issuers, contextSecret: 's'.repeat(32) });
