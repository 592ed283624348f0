/** `coterie inspect`: serves the inspector's page with a recording in it. */
import type { Command } from 'commander';
import { textOfFile } from '../../adapters/text-file.ts';
import { serveRecording } from '../../server/admin.ts';
import { CommandFailure, EXIT, integer } from '../shared/exit.ts';

export const addInspectCommand = (program: Command): void => {
  program
    .command('inspect <file>')
    .description(
      'replay a recording (of simulate --inspect, or exported from the page) in a browser',
    )
    .option('--port <port>', 'port on 127.0.0.1; 0 picks a free one', integer, 0)
    .addHelpText('after', '\nExample:\n  coterie inspect coterie-seed-42.json\n')
    .action(inspect);
};

const inspect = async (file: string, { port }: { readonly port: number }): Promise<void> => {
  const served = await serveRecording(textOf(file), `127.0.0.1:${port}`);
  process.stdout.write(`Replay it at ${served.url}\nCtrl-C stops it.\n`);
  process.send?.({ url: served.url });
  await new Promise<void>((resolve) => {
    const leave = (): void => {
      if (process.connected) process.disconnect();
      served.close(resolve);
    };
    process.once('SIGINT', leave);
    process.once('SIGTERM', leave);
  });
};

const textOf = (file: string): string => {
  try {
    const text = textOfFile(file);
    if (text.startsWith('{"format":"coterie recording 1"')) return text;
  } catch (error) {
    throw new CommandFailure((error as Error).message, EXIT.refused);
  }
  throw new CommandFailure(`${file} is not a recording of coterie`, EXIT.refused);
};
