/** Finds the notes of a status by their codes, also for nodes of releases that report no codes. */
import type { NoteCode, Status } from '../../node/runtime/telemetry/status.ts';

/** The commands and inspectors of those releases look for these phrases, so the notes keep them. */
const PHRASES: { readonly [Code in NoteCode]?: RegExp } = {
  'peer-refused': /^\S+ and \S+ refuse each other: /,
  'tls-refused': /^TLS refuses /,
  'certificate-invalid': /^the certificate of /,
  'disk-full': /^the [a-z ]+ of \S+ is full: /,
  'disk-low': /^the disk of \S+ has \S+ \S+ free/,
  'disk-slow': /^the disk of \S+ has not answered /,
  'purging-blocked': /^reaping waits/,
};

export const notesCoded = (
  { notes, notesByCode }: Pick<Status, 'notes' | 'notesByCode'>,
  ...codes: readonly NoteCode[]
): readonly string[] =>
  codes.flatMap(
    (code) => notesByCode?.[code] ?? notes.filter((note) => PHRASES[code]?.test(note) === true),
  );
