/** `coterie shell`: a JavaScript REPL with a client in it. */
import { homedir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { start } from 'node:repl';
import type { REPLEval, REPLServer } from 'node:repl';
import { PassThrough } from 'node:stream';
import { inspect, types } from 'node:util';
import type { Command } from 'commander';
import * as library from '../../client/index.ts';
import type { Client } from '../../client/index.ts';
import { Values } from '../../client/calls/values.ts';
import { Row } from '../../client/api/ranges.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { utf8Of } from '../shared/terminal.ts';
import { showBytes } from '../../core/base/ids.ts';

type ShellFlags = ConnectionFlags & { readonly history?: string };

export const addShellCommand = (program: Command): void => {
  withConnection(program.command('shell'), "shell\n  > db.put('cart:alice', 'milk')")
    .description('open a JavaScript REPL with tab completion and a connected client as `db`')
    .option('--history <file>', 'history file (default: ~/.coterie_history)')
    .action((flags: ShellFlags) => withClient(flags, (client) => converse(client, flags)));
};

const converse = async (client: Client, { history }: ShellFlags): Promise<void> => {
  const isTerminal = process.stdin.isTTY === true;
  if (isTerminal)
    process.stdout.write(
      'db is the client; the built-in merge functions and codecs are in scope too.\n',
    );
  const piped = { input: new PassThrough(), output: process.stdout, terminal: false };
  const server = start({
    prompt: isTerminal ? 'coterie> ' : '',
    writer: shown,
    useColors: hasColors(),
    ...(isTerminal ? {} : piped),
  });
  const furnish = (context: object): void => void Object.assign(context, library, { db: client });
  furnish(server.context);
  // `.clear` starts with an empty context.
  server.on('reset', furnish);
  const answered = inTurn(server);
  const exited = new Promise<void>((resolve) => server.once('exit', resolve));
  if (isTerminal) await keepHistory(server, history ?? join(homedir(), '.coterie_history'));
  else await typeAll(server, answered);
  await exited;
  await answered();
};

/**
 * Types piped lines, each when the one before has its answer: only then is it clear whether the
 * next continues it.
 */
const typeAll = async (server: REPLServer, answered: () => Promise<void>): Promise<void> => {
  let isOpen = true;
  server.once('close', () => (isOpen = false));
  for await (const line of createInterface({ input: process.stdin })) {
    server.write(`${line}\n`);
    await answered();
    // By `.exit`.
    if (!isOpen) return;
  }
  server.close();
};

/**
 * Evaluates one line after the other and awaits promises, so that an operation shows its result.
 * Returns a function that waits for the last answer.
 */
const inTurn = (server: REPLServer): (() => Promise<void>) => {
  const { eval: evaluate, clearBufferedCommand } = server;
  /** The first is under way. */
  const turns: (() => void)[] = [];
  let rest = (): void => undefined;
  const end = (turn: (() => void) | undefined): void => {
    if (turn === undefined || turn !== turns[0]) return;
    turns.shift();
    (turns[0] ?? rest)();
  };
  const evaluateInTurn: REPLEval = (code, context, file, done) => {
    const turn = (): void => {
      const answer = (error: Error | null, result: unknown): void => {
        done(error, result);
        end(turn);
      };
      evaluate.call(server, code, context, file, (error, result: unknown) => {
        // A promise made in the shell's own context is no instance of our Promise.
        if (!types.isPromise(result)) return answer(error, result);
        result.then(
          (value: unknown) => answer(null, value),
          (reason: Error) => answer(reason, undefined),
        );
      });
    };
    // At once if it can be: the REPL must know that a line is incomplete before it takes the next.
    if (turns.push(turn) === 1) turn();
  };
  (server as { eval: REPLEval }).eval = evaluateInTurn;
  // The REPL shows a thrown error without calling back; it only forgets the line.
  server.clearBufferedCommand = () => {
    clearBufferedCommand.call(server);
    const [turn] = turns;
    queueMicrotask(() => end(turn));
  };
  return () => new Promise((resolve) => (turns.length === 0 ? resolve() : (rest = resolve)));
};

/** Failures are ignored: the shell works without a history. */
const keepHistory = (server: REPLServer, file: string): Promise<void> =>
  new Promise((resolve) => server.setupHistory(file, () => resolve()));

const hasColors = (): boolean => process.stdout.isTTY === true && !process.env['NO_COLOR'];

/** Siblings, members and fields as text if they are UTF-8, else as bytes. */
const shown = (value: unknown): string => {
  const colors = hasColors();
  if (!(value instanceof Values)) return inspect(value, { colors });
  const sort = value instanceof Row ? `${showBytes(value.sort)}: ` : '';
  return `${sort}${value.content?.type ?? value.state} ${inspect(heldIn(value), { colors })}`;
};

const heldIn = ({ values, content }: Values): unknown => {
  if (content === undefined) return values.map(legible);
  if (content.type === 'counter') return content.value;
  if (content.type === 'set') return content.members.map(legible);
  if (content.type === 'list') return content.elements.map(legible);
  if (content.type === 'sorted-set')
    return new Map(content.scores.map(([member, score]) => [legible(member), score]));
  return new Map(content.fields.map(([name, value]) => [legible(name), legible(value)]));
};

const legible = (bytes: Uint8Array): string | Uint8Array => utf8Of(bytes) ?? bytes;
