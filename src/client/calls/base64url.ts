/** Bytes as text that a URL or a form can carry (RFC 4648 § 5). Bytes are the chars 0-255 of a string. */

/** The base64url of base64 text. */
export const urlSafe = (base64: string): string =>
  base64.replaceAll('+', '-').replaceAll('/', '_').replace(/==?$/, '');

export const toBase64Url = (bytes: string): string => urlSafe(btoa(bytes));

/** Empty unless `toBase64Url` makes exactly this text. */
export const fromBase64Url = (text: string): string => {
  try {
    const bytes = atob(text.replaceAll('-', '+').replaceAll('_', '/'));
    return toBase64Url(bytes) === text ? bytes : '';
  } catch {
    return '';
  }
};
