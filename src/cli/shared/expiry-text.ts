/** How the commands tell an expiry. */
import { ageText } from '../../core/base/age-text.ts';

/** The time left is by this machine's clock. */
export const expiryText = (atMs: number): string => {
  const leftMs = atMs - Date.now();
  const date = new Date(atMs).toJSON() ?? `${atMs} ms since 1970`;
  return leftMs > 0 ? `expires in ${ageText(leftMs)}, at ${date}` : `expired at ${date}`;
};
