/**
 * Refuses arguments and variables that are not UTF-8. Node.js has by now put U+FFFD in place of
 * their bytes, so they would name another key, value or file than was meant.
 */
import { usage } from './exit.ts';

const REPLACEMENT = '\ufffd';

/** Throws a usage failure that names the argument or the variable. */
export const refuseUndecodable = (): void => {
  const args = process.argv.slice(2);
  for (const [index, text] of args.entries()) {
    if (!text.includes(REPLACEMENT)) continue;
    throw usage(
      `argument ${index + 1} is not UTF-8, or contains U+FFFD. Pass a binary value with --file, ` +
        String.raw`or a binary key with --escaped, as in 'caf\xe9'`,
    );
  }
  for (const [name, text = ''] of Object.entries(process.env)) {
    if (!name.startsWith('COTERIE_') || !text.includes(REPLACEMENT)) continue;
    throw usage(`${name} is not UTF-8, or contains U+FFFD`);
  }
};
