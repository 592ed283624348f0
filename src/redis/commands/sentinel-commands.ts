/** With `redisSentinel`, each writable node tells Sentinel clients that it is the master (RULES D7). */
import { bytesOfString } from '../../core/base/ids.ts';
import { optionOf, wrongArity } from '../../core/datatypes/commands/spec.ts';
import type { Args } from '../../core/datatypes/commands/spec.ts';
import { CommandError } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { placeText } from '../../core/input/addresses.ts';
import type { HostAndPort } from '../../core/input/addresses.ts';
import { Pushes } from '../resp/reply-writer.ts';
import { arrayOf, local, mapOf, unknownSubcommand } from './plan.ts';
import type { Plan, PortCommands, RedisConnection } from './plan.ts';

/** `master` is undefined while the node is not writable. No result closes the connection. */
type Answer = (master: HostAndPort | undefined) => Result | undefined;

const NONE = arrayOf([]);
const NO_REPLY = new Pushes([]);
const ROLE = arrayOf([bytesOfString('master'), 0n, NONE]);

const addressOf = ({ host, port }: HostAndPort): Result =>
  arrayOf([bytesOfString(host), bytesOfString(String(port))]);

const stateOf = ({ host, port }: HostAndPort): Result =>
  mapOf([
    ['name', 'coterie'],
    ['ip', host],
    ['port', String(port)],
    ['flags', 'master'],
    ['num-other-sentinels', '0'],
  ]);

/** A client that reads from replicas gets the node itself, as the replica of itself. */
const replicaOf = ({ host, port }: HostAndPort): Result =>
  mapOf([
    ['name', placeText({ host, port })],
    ['ip', host],
    ['port', String(port)],
    ['flags', 'slave'],
    ['master-link-status', 'ok'],
    ['master-host', host],
    ['master-port', String(port)],
  ]);

/** Each subcommand has a number of arguments and an answer. */
const SUBCOMMANDS = new Map<string, readonly [number, Answer]>([
  ['get-master-addr-by-name', [1, (master) => master && addressOf(master)]],
  ['master', [1, (master) => master && stateOf(master)]],
  ['masters', [0, (master) => (master ? arrayOf([stateOf(master)]) : NONE)]],
  ['sentinels', [1, () => NONE]],
  ['replicas', [1, (master) => (master ? arrayOf([replicaOf(master)]) : NONE)]],
  // Predis asks by this older name, and cannot read from a replica whose ROLE is `master`.
  ['slaves', [1, () => NONE]],
]);

const sentinel = ([subcommand, ...args]: Args, connection: RedisConnection): Plan => {
  const name = optionOf(subcommand!);
  const [count, answer] = SUBCOMMANDS.get(name) ?? [];
  if (answer === undefined) throw unknownSubcommand('sentinel', subcommand!);
  if (args.length !== count) throw new CommandError(wrongArity(`sentinel|${name}`));
  const { server } = connection;
  const address = server.sentinel?.advertise ?? connection.local;
  const run = (): Result => {
    const result = answer(server.node.isWritable() ? address : undefined);
    // An error, a null and the flag `s_down` each keep some client from asking the next node.
    if (result === undefined) connection.quit();
    return result ?? NO_REPLY;
  };
  return { type: 'barrier', run };
};

export const SENTINEL_COMMANDS: PortCommands = {
  sentinel: { argsMin: 1, argsMax: Infinity, plan: sentinel },
  role: { argsMin: 0, argsMax: 0, plan: () => local(() => ROLE) },
};
