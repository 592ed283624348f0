/** `coterie/client`: the client library for Node. */
import './console-output.ts';
import type { Client } from './api/client.ts';
import { connectOn } from './api/connect.ts';
import type { ConnectOptions } from './calls/options.ts';
import { NODE_PLATFORM } from './transport/node-platform.ts';

export * from './exports.ts';
export { signToken } from './sign-token.ts';
export type { SignOptions } from './sign-token.ts';

/**
 * A client of the cluster whose nodes answer at `seeds`: one or more `ws://host:port`, in a list or
 * a string separated by commas. It connects with the first request, and to another node when that
 * one fails. An open client keeps the process alive. Throws CoterieError BAD_ARGUMENT.
 */
export const connect = (seeds: string | readonly string[], options: ConnectOptions = {}): Client =>
  connectOn(NODE_PLATFORM, seeds, options);
