/**
 * Simulated clients of groups, beside those of plain keys. They read ranges page by page, each page
 * through any node, then overwrite or delete what they have read, or put a row blindly.
 */
import { hexOf, keyOfText, putId } from '../../core/base/ids.ts';
import { rowKey } from '../../core/base/row-keys.ts';
import { restOf } from '../../core/base/sort-range.ts';
import type { SortRange } from '../../core/base/sort-range.ts';
import type { Random } from '../../ports/random.ts';
import type { HandledReply, RangeRequest, RowsReply } from '../../wire/client-messages.ts';
import { livingOwners, servingHosts } from '../checkers/checks.ts';
import { RangeModel, rowText } from '../checkers/ranges.ts';
import { EPOCH_MS } from '../runtime/clock.ts';
import { demand } from '../runtime/invariants.ts';
import type { WriteFate } from '../world/history.ts';
import { TRIES_MAX } from '../world/scenario.ts';
import type { Host } from '../world/world.ts';
import type { SideDependencies, SideWorkload } from './side-workload.ts';
import type { Stepper } from './stepper.ts';
import { TRY_TIMEOUT_MS, Tries } from './tries.ts';
import type { Request } from './tries.ts';

type Row = RowsReply['rows'][number];

/** One name begins the other, and so do some sort keys. */
export const GROUP_NAMES: readonly string[] = ['room', 'rooms'];
export const SORTS: readonly string[] = ['', 'a', 'aa', 'ab', 'b', 'c', 'd', 'e'];
const CLIENTS = 5;
const PAUSE_MS_MAX = 150;
const PAGE_ROWS_MAX = 3;
const EVERYTHING: SortRange = { from: '', reverse: false };

export class RowWorkload implements SideWorkload {
  readonly #dependencies: SideDependencies;
  readonly #model: RangeModel;
  readonly #random: Random;
  readonly #tries: Tries;
  #writes = 0;
  #running = 0;
  #isEnding = false;

  constructor(dependencies: SideDependencies) {
    const { world, history, count } = dependencies;
    this.#dependencies = dependencies;
    this.#model = new RangeModel(history);
    this.#random = world.random('rows');
    this.#tries = new Tries({ world, random: this.#random, count });
  }

  start(): void {
    for (; this.#running < CLIENTS; this.#running++) this.#next();
  }

  end(stepper: Stepper): void {
    this.#isEnding = true;
    stepper.advanceUntil('the clients of groups end', () => this.#running === 0);
  }

  /** In calm, a range accounts for every applied write that the faults were not allowed to lose. */
  checkFinal(stepper: Stepper): void {
    for (const [at, group] of GROUP_NAMES.entries()) {
      const host = servingHosts(stepper.world).at(-at)!;
      this.#checkPages(stepper, host, group, { ...EVERYTHING, reverse: at === 1 });
    }
  }

  #checkPages(stepper: Stepper, host: Host, group: string, range: SortRange, page = 0): void {
    const { world, history } = this.#dependencies;
    demand(page <= SORTS.length, 'progress', group, () => `page ${page} of a range in calm`);
    const r = livingOwners(world, group, host).length;
    let reply: HandledReply | undefined;
    const request = { ...rangeRequest(group, range, SORTS.length), r };
    world.ask(host, request, (answer) => (reply = answer));
    stepper.advanceUntil('a range is answered', () => reply !== undefined);
    demand(reply?.type === 'rows', 'calm reads succeed', group, () => JSON.stringify(reply));
    this.#model.check({
      ...request,
      group,
      reply: reply as RowsReply,
      isDue: (write) => write.outcome === 'applied' && !history.isForgiven(write),
    });
    const { next } = reply as RowsReply;
    if (next !== undefined) this.#checkPages(stepper, host, group, restOf(range, next), page + 1);
  }

  #next(): void {
    this.#dependencies.world.clock.schedule(() => {
      if (this.#isEnding) this.#running -= 1;
      else this.#operate(() => this.#next());
    }, this.#random.fraction() * PAUSE_MS_MAX);
  }

  #operate(ended: () => void): void {
    const group = this.#pick(GROUP_NAMES);
    const kind = this.#pick(['blind', 'blind', 'update', 'delete', 'read'] as const);
    if (kind === 'blind') return this.#write(group, { sort: this.#pick(SORTS) }, 'put', ended);
    const [from, to] = [this.#pick(SORTS), this.#pick([...SORTS, 'z'])].sort();
    const bounds = this.#chance(0.5) ? EVERYTHING : { from: from!, to };
    const range = { from: bounds.from, to: bounds.to, reverse: this.#chance(0.4) };
    this.#read(group, range, [], (rows) => {
      if (kind === 'read' || rows.length === 0) return ended();
      if (kind === 'update') return this.#write(group, this.#pick(rows), 'put', ended);
      const doomed = rows.slice(0, 1 + this.#random.integer(rows.length));
      let open = doomed.length;
      for (const row of doomed) this.#write(group, row, 'delete', () => --open === 0 && ended());
    });
  }

  /** Calls `then` with the rows of the pages that were answered, behind those `before`. */
  #read(
    group: string,
    range: SortRange,
    before: readonly Row[],
    then: (rows: readonly Row[]) => void,
  ): void {
    const { world, scenario, judge, count } = this.#dependencies;
    if (this.#isEnding) return then([]);
    const limit = 1 + this.#random.integer(PAGE_ROWS_MAX);
    const request = { ...rangeRequest(group, range, limit), degraded: this.#chance(0.5) };
    const startedMs = world.clock.nowMs;
    this.#tries.begin({
      plan: this.#plan(),
      from: 0,
      build: () => ({ ...request }),
      answered: (host, reply) => {
        if (reply.type !== 'rows') return;
        const r = reply.degraded === true ? undefined : scenario.config.defaultR;
        const isDue = (write: WriteFate): boolean =>
          write.endedMs <= startedMs && judge.mustShow(host, { ...write, key: group }, r);
        judge.check(() => this.#model.check({ group, range, limit, reply, isDue }));
      },
      done: (reply, host) => {
        if (reply?.type !== 'rows') return then(before);
        const shown = reply.rows.map(
          ({ sort, context }) => `${rowText(group, sort)} = ${this.#model.namesIn(context).join()}`,
        );
        const asked = `${limit} of ${group} ${JSON.stringify(range)}`;
        world.say(`a client reads ${asked} from ${host.id}: ${shown.join('; ') || 'nothing'}`);
        count(before.length === 0 ? 'range' : 'further page of a range');
        const rows = [...before, ...reply.rows];
        if (reply.next === undefined) then(rows);
        else this.#read(group, restOf(range, reply.next), rows, then);
      },
    });
  }

  #write(
    group: string,
    { sort, context }: { readonly sort: string; readonly context?: Uint8Array },
    kind: WriteFate['kind'],
    ended: () => void,
  ): void {
    const { world, scenario, history, count } = this.#dependencies;
    const name = `r${this.#writes++}`;
    const saw = context === undefined ? [] : this.#model.namesIn(context);
    const strict = this.#chance(0.5);
    const w = Math.min(scenario.config.defaultW, scenario.n, scenario.founders);
    const fate: WriteFate = {
      name,
      key: rowText(group, sort),
      kind,
      mode: 'causal',
      putId: putId(hexOf(this.#random.bytes(8))),
      writtenAt: EPOCH_MS + Math.floor(world.clock.nowMs),
      w,
      byDefault: false,
      dw: strict ? w : this.#random.integer(2),
      strict,
      scope: undefined,
      onlyIf: undefined,
      expiresAt: Infinity,
      tries: 0,
      past: history.pastOf(saw),
      startedMs: world.clock.nowMs,
      outcome: 'open',
      endedMs: Infinity,
      acks: [],
      durable: [],
    };
    this.#model.add(group, sort, fate);
    world.say(`a client ${kind}s ${fate.key} = ${name} over ${saw.join() || 'nothing'}`);
    const put = {
      type: 'put',
      key: rowKey(keyOfText(group), sort),
      value: kind === 'delete' ? 'tombstone' : new TextEncoder().encode(name),
      contexts: context === undefined ? [] : [context],
      putId: fate.putId,
      writtenAt: fate.writtenAt,
      w,
      dw: fate.dw,
      strict,
      timeoutMs: TRY_TIMEOUT_MS,
    } as const;
    this.#tries.begin({
      plan: this.#plan(),
      from: 0,
      build: (attempt) => ({ ...put, attempt }),
      done: (reply, _, mayBeWritten) => {
        fate.endedMs = world.clock.nowMs;
        fate.outcome = mayBeWritten ? 'unknown' : 'refused';
        if (reply?.type === 'applied') {
          [fate.outcome, fate.acks, fate.durable] = ['applied', reply.acks, reply.durable];
          count(kind === 'delete' ? 'row deleted' : 'row put');
        }
        const acks = `on ${fate.acks.join() || 'none'}, on disk ${fate.durable.join() || 'none'}`;
        world.say(`${name} of ${fate.key} is ${fate.outcome}: ${acks}`);
        ended();
      },
    });
  }

  /** Which nodes a request tries, and which of their answers are lost. */
  #plan(): Request['plan'] {
    return {
      via: Array.from({ length: TRIES_MAX }, () => this.#random.fraction()),
      deaf: Array.from({ length: TRIES_MAX }, () => this.#chance(0.02)),
      twice: 'no',
    };
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.integer(items.length)]!;
  }

  #chance(share: number): boolean {
    return this.#random.fraction() < share;
  }
}

const rangeRequest = (group: string, range: SortRange, limit: number): RangeRequest => ({
  type: 'range',
  group: keyOfText(group),
  range,
  limit,
  strict: false,
  degraded: false,
  timeoutMs: TRY_TIMEOUT_MS,
});
