/** The `coterie` command: runs nodes, and talks to them. */
import { CommanderError, InvalidArgumentError } from 'commander';
import { refuseUndecodable } from './shared/encoding.ts';
import { CommandFailure, EXIT } from './shared/exit.ts';
import { programFor } from './program.ts';
import { exitOnSignalsAsProcess1 } from './shared/signals.ts';
import { note } from './shared/terminal.ts';

const fail = (message: string, exitCode: number): void => {
  note(message);
  process.exitCode = exitCode;
};

// A job goes on, and keeps its exit code, when nobody reads its progress or its messages any more.
process.stderr.on('error', () => undefined);

process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  // On EPIPE the reader, `head` say, has seen enough. Otherwise the work may have been done.
  if (error.code !== 'EPIPE') fail(error.message, EXIT.unknown);
  process.exit();
});

/** An unreadable file or a full disk, say: no bug of ours. */
const isOfSystem = (error: unknown): error is Error =>
  error instanceof Error && 'code' in error && 'syscall' in error;

// A node reads its files again on SIGHUP. Until it can, the signal must not end it: to systemd that
// would be a clean end, after which it stays down.
if (process.argv[2] === 'start') process.on('SIGHUP', () => undefined);
exitOnSignalsAsProcess1();

try {
  refuseUndecodable();
  const program = await programFor(process.argv[2]);
  await program.parseAsync();
} catch (error) {
  // Thrown for arguments; for options commander has reported it already.
  if (error instanceof InvalidArgumentError) fail(error.message, EXIT.usage);
  else if (error instanceof CommanderError) {
    process.exitCode = error.exitCode === 0 ? EXIT.ok : EXIT.usage;
  } else if (error instanceof CommandFailure) {
    if (error.message === '') process.exitCode = error.exitCode;
    else fail(error.message, error.exitCode);
  } else if (isOfSystem(error)) fail(error.message, EXIT.refused);
  else throw error;
}
