/** Quotes one argument of a command that the user is meant to copy into a shell. */
export const shellWord = (word: string, platform: NodeJS.Platform = process.platform): string => {
  if (platform !== 'win32') {
    return /^[\w.,:/-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
  }
  // cmd.exe knows only double quotes. Outside them, PowerShell reads commas as a list, and Git Bash
  // drops backslashes. A backslash is an escape only before a quote.
  if (/^[\w.:/-]+$/.test(word)) return word;
  return `"${word.replaceAll(/\\+(?="|$)/g, '$&$&').replaceAll('"', '""')}"`;
};
