/**
 * Clients of single nodes, for commands that ask each node itself. The address that a node
 * advertises may lead nowhere from here, or to a stranger, as it does behind a forwarded port. So a
 * node is reached by the first of these routes on which it answers:
 *
 *   1. its advertised address;
 *   2. through the node that the command is connected to, which relays (protocol.md, `relay`);
 *   3. the addresses that the command was given, since only an admin's token may relay.
 */
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '../../client/api/client.ts';
import { CoterieError } from '../../client/index.ts';
import { nodeClock, nodeRandom } from '../../client/transport/node-socket.ts';
import type { Ending, Transport } from '../../client/transport/transport.ts';
import type { Status } from '../../index.ts';
import type { Relayed } from '../../node/clients/admin/admin-relay.ts';
import { openClient, urlsOf } from '../shared/connection.ts';
import type { ConnectionFlags } from '../shared/connection.ts';

type HandledRequest = ReturnType<Parameters<Transport['request']>[0]>;

/** The caller closes the client. */
export type Reached = { readonly client: Client } | { readonly unreachable: string };

/** How long a route may stay silent before the next is tried as well. */
const NEXT_ROUTE_MS = 300;

/** A client of the node `id` of `cluster`, or why there is none. `via` is the command's own client. */
export const reachNode = async (
  via: Client,
  flags: ConnectionFlags,
  cluster: string,
  { id, address }: Pick<Status['nodes'][number], 'id' | 'address'>,
): Promise<Reached> => {
  const direct = (url: string) => () => openClient({ ...flags, url }, { cluster, node: id });
  const routes = [
    ...(address === '' ? [] : [direct(address)]),
    () => relayedClient(via, id, flags),
    ...urlsOf(flags)
      .filter((url) => url !== address)
      .map(direct),
  ];
  const opened: Client[] = [];
  const tries: Promise<Client>[] = [];
  let found: Client | undefined;
  try {
    for (const route of routes) {
      const client = route();
      opened.push(client);
      const attempt = client.status().then(() => client);
      tries.push(attempt);
      const pause = sleep(NEXT_ROUTE_MS, undefined, { ref: false });
      found = await Promise.race([Promise.any(tries), attempt, pause]).catch(() => undefined);
      if (found !== undefined) return { client: found };
    }
    found = await Promise.any(tries);
    return { client: found };
  } catch (error) {
    // The advertised address is what an operator expects to hear about.
    const first: unknown = error instanceof AggregateError ? error.errors[0] : error;
    if (!(first instanceof CoterieError)) throw first;
    return { unreachable: whyUnreachable(first, cluster) };
  } finally {
    await Promise.all(opened.filter((each) => each !== found).map((each) => each.close('now')));
  }
};

/** If the wrong node answered, the details of the error name it and its cluster. */
const whyUnreachable = ({ code, message, details }: CoterieError, cluster: string): string => {
  const { node, cluster: found } = details;
  if (typeof node !== 'string' || typeof found !== 'string') return `${code}: ${message}`;
  const isOfOther = found !== '' && found !== cluster;
  return `its address leads to ${isOfOther ? `another cluster, ${found}` : `another node, ${node}`}`;
};

/** A client whose operator's commands and status requests `via` passes on to `node`. */
const relayedClient = (via: Client, node: string, { timeout }: ConnectionFlags): Client => {
  const closing = new AbortController();
  setMaxListeners(0, closing.signal);
  const relay = async (request: HandledRequest): Promise<Ending> => {
    const { command, args, timeoutMs } =
      request.type === 'admin' ? request : { command: request.type, args: {}, timeoutMs: timeout };
    const options = { timeoutMs, signal: closing.signal };
    const relayed = (await via.admin('relay', { node, command, args }, options)) as Relayed;
    if ('failed' in relayed) return { type: 'replied', reply: relayed.failed };
    const { result } = relayed;
    return request.type === 'admin'
      ? { type: 'replied', reply: { type: 'admin-is', result } }
      : { type: 'replied', reply: { type: 'status-is', status: result } };
  };
  const failure = (error: CoterieError): Ending => {
    const { code, message, details } = error;
    if (closing.signal.aborted) return { type: 'closed' };
    return { type: 'replied', reply: { type: 'failed', code, message, details } };
  };
  const transport: Transport = {
    request: (build, ended) => {
      let isWanted = true;
      void relay(build())
        .catch(failure)
        .then((ending) => isWanted && ended(ending));
      return { cancel: () => void (isWanted = false) };
    },
    problem: () => undefined,
    close: () => closing.abort(),
  };
  const options = { timeoutMs: timeout, quorumRetriesMax: 1 };
  return new Client(transport, { clock: nodeClock, random: nodeRandom }, options);
};
