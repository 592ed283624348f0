/**
 * Simulates Redis clients that read a large list slowly, and so hold the room for large replies.
 * Beside them one client sends small commands, and another reads lists and deletes them (RULES A20).
 */
import { byteString, bytesOfString } from '../../core/base/ids.ts';
import { COLLECTIONS } from '../../core/ring/features.ts';
import type { Node } from '../../node/node.ts';
import type { Config } from '../../node/runtime/config/config.ts';
import {
  MemoryBudget,
  SMALL_REPLY_BYTES,
  TOTAL_SCALE,
} from '../../node/requests/memory/memory-budget.ts';
import type { Random } from '../../ports/random.ts';
import type { RedisPort } from '../../redis/redis-port.ts';
import { WAITED_TOO_LONG } from '../../redis/requests/failures.ts';
import type { ClientHandler } from '../../wire/client-messages.ts';
import { servingHosts } from '../checkers/checks.ts';
import { checkMemoryIsFree } from '../checkers/client-memory.ts';
import { demand } from '../runtime/invariants.ts';
import { pick } from '../runtime/random.ts';
import type { Host } from '../world/world.ts';
import { encoded, portAt } from './redis-clients.ts';
import { SIDE_PREFIX } from './side-workload.ts';
import type { SideDependencies } from './side-workload.ts';
import type { Stepper } from './stepper.ts';

const [LARGE, JOBS] = [`${SIDE_PREFIX}large`, `${SIDE_PREFIX}jobs`];
const READ = `lrange ${LARGE} 0 -1`;
const ELEMENTS = Array.from({ length: 8 }, (_, at) => `${at}`.padEnd(250, '_')).join(' ');
/** The replies of four readers of the large list take half of this memory. */
const LIMITS = { clientBufferBytesMax: 5000, allClientsBytesMax: 16_000, valueBytesMax: 500 };
const READERS = 4;
const PAUSE_MS_MAX = 6000;
const READ_MS_MAX = 9000;

/** A small reply gets its room in time only if this is longer than the patience of its queue. */
const TIMEOUT_MS = 700;

/** Seeds cannot afford replies of a megabyte, and a scaled total would have room for no reader. */
const hasSlowReaders = (): boolean =>
  SMALL_REPLY_BYTES.value < SMALL_REPLY_BYTES.usual && TOTAL_SCALE.value === TOTAL_SCALE.usual;

export class SlowReaders {
  readonly #dependencies: SideDependencies;
  readonly #random: Random;
  /** The budgets of the ports that were opened at each node. */
  readonly #budgets = new WeakMap<Node, MemoryBudget[]>();
  #isEnding = false;

  constructor(dependencies: SideDependencies) {
    this.#dependencies = dependencies;
    this.#random = dependencies.world.random('slow readers');
  }

  start(): void {
    if (this.#dependencies.scenario.side === 'typed' && hasSlowReaders()) this.#keepGoing();
  }

  end(): void {
    this.#isEnding = true;
  }

  /** Throws InvariantBroken unless all memory is free once the slowest reader has gone. */
  checkFinal(stepper: Stepper): void {
    for (const { id, node } of servingHosts(stepper.world)) {
      for (const budget of this.#budgets.get(node!) ?? []) {
        stepper.advanceWhile(READ_MS_MAX, () => budget.heldBytes > 0);
        checkMemoryIsFree(`a port of ${id} with slow readers`, budget);
      }
    }
  }

  #keepGoing(): void {
    if (this.#isEnding) return;
    const { world } = this.#dependencies;
    const hosts = servingHosts(world).filter(({ node }) => node!.hasFeature(COLLECTIONS));
    if (hosts.length > 0) this.#crowd(pick(this.#random, hosts));
    world.clock.schedule(() => this.#keepGoing(), this.#random.fraction() * PAUSE_MS_MAX);
  }

  /** The clients get a port and a budget of their own, so that they delay no other workload. */
  #crowd(host: Host): void {
    const { scenario, judge, count } = this.#dependencies;
    const { clock, node } = host;
    const config: Config = { ...scenario.config, ...LIMITS, requestTimeoutMs: TIMEOUT_MS };
    let deleteBy = Infinity;
    let hasDeleted = false;
    const handle: ClientHandler['handle'] = (request, reply, deadline) => {
      if (request.type === 'operate' && request.commands.some(({ name }) => name === 'del')) {
        hasDeleted = true;
        const lateMs = clock.monotonicMs() - deleteBy;
        const why = (): string => `a DEL behind slow readers began ${Math.round(lateMs)} ms late`;
        judge.check(() => demand(lateMs <= 0, 'no write begins late', LARGE, why));
      }
      node!.handler.handle(request, reply, deadline);
    };
    const budget = new MemoryBudget(clock, config);
    this.#budgets.set(node!, [...(this.#budgets.get(node!) ?? []), budget]);
    const port = portAt(host, this.#dependencies, config, { ...node!.handler, handle }, budget);

    const beside = (): void => {
      // The read, its wait, its second read and the DEL each have a timeout, and a stall may go unnoticed.
      const { suspicion, detectorTickMs } = scenario.config;
      deleteBy =
        clock.monotonicMs() + 4 * TIMEOUT_MS + 2 * (suspicion.downAfterMs + detectorTickMs);
      call(port, [READ, `del ${LARGE}`], ([read, deleted]) => {
        if (read !== REFUSAL) return;
        count('large reply refused');
        const why = (): string => `its read found no room, but the DEL answered ${deleted}`;
        // A slow node may close the connection before it has refused the DEL too (A20).
        const isRefused = !hasDeleted && (deleted ?? REFUSAL) === REFUSAL;
        judge.check(() => demand(isRefused, 'no write begins late', LARGE, why));
      });
      call(port, [`lpop ${JOBS} 2`], ([popped]) => {
        const why = (): string => 'a pop of no elements found no room';
        judge.check(() => demand(popped !== REFUSAL, 'small replies go first', JOBS, why));
      });
    };
    call(port, [`rpush ${LARGE} ${ELEMENTS}`], () =>
      call(port, [`ltrim ${LARGE} -8 -1`], () => {
        const readMs = pick(this.#random, [TIMEOUT_MS / 2, 3 * TIMEOUT_MS, READ_MS_MAX]);
        const readers = Array.from({ length: READERS }, () => slowReader(port));
        clock.setTimeout(beside, TIMEOUT_MS / 4);
        clock.setTimeout(() => readers.forEach((finish) => finish()), readMs);
      }),
    );
  }
}

const REFUSAL = `-${WAITED_TOO_LONG.text}`;

const IGNORED = {
  remote: 'client:2',
  local: { host: 'node', port: 6379 },
  writeShared: (): void => undefined,
  setReading: (): void => undefined,
  end: (): void => undefined,
  terminate: (): void => undefined,
} as const;

/** Sends `commands` and ends its input. `done` gets the first line of each reply. */
const call = (
  port: RedisPort,
  commands: readonly string[],
  done: (replies: readonly string[]) => void,
): void => {
  let text = '';
  const events = port.accept({
    ...IGNORED,
    write: (bytes) => void (text += byteString(bytes)),
    bufferedBytes: () => 0,
    end: () => done(text.split('\r\n').filter((line) => /^[-+:*]/.test(line))),
  });
  events.received(bytesOfString(commands.map(encoded).join('')));
  events.ended();
};

/** Asks for the large list, and reads nothing. Returns a function that closes the connection. */
const slowReader = (port: RedisPort): (() => void) => {
  let unreadBytes = 0;
  const events = port.accept({
    ...IGNORED,
    write: ({ length }) => void (unreadBytes += length),
    bufferedBytes: () => unreadBytes,
  });
  events.received(bytesOfString(encoded(READ)));
  return () => events.closed();
};
