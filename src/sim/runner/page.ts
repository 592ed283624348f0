/**
 * Simulates a page with a signed token, on the library's own transport and token handling
 * (RULES A23). Its user gains and loses keys and logs out, its token function is slow or fails, and
 * its network changes. A run has no promises, so the loop that resumes a watch is restated here,
 * around the library's rule.
 */
import { mayResume } from '../../client/api/watch-loop.ts';
import { SocketTransport } from '../../client/transport/socket-transport.ts';
import { Tokens } from '../../client/transport/tokens.ts';
import type { TokenSource } from '../../client/transport/tokens.ts';
import { CoterieError } from '../../core/base/errors.ts';
import { keyOfText } from '../../core/base/ids.ts';
import type { Random } from '../../ports/random.ts';
import type { FinalReply, OpenWatch } from '../../wire/client-messages.ts';
import type { FinalValues } from '../checkers/checks.ts';
import type { Paths } from '../checkers/paths.ts';
import { QUIET_MS, WatcherCheck } from '../checkers/watchers.ts';
import { LifeClock } from '../runtime/clock.ts';
import { demand } from '../runtime/invariants.ts';
import { pick } from '../runtime/random.ts';
import type { History } from '../world/history.ts';
import { PAGE_KEYS, tokenFor } from '../world/issuer.ts';
import { PageSockets } from '../world/page-sockets.ts';
import type { Scenario } from '../world/scenario.ts';
import { FAULTS_MS, someOf } from '../world/swarm.ts';
import type { World } from '../world/world.ts';
import { TRY_TIMEOUT_MS } from './tries.ts';

type Dependencies = {
  readonly world: World;
  readonly scenario: Scenario;
  readonly history: History;
  readonly paths: Paths;
};

/** One call of the token function grants this. After a logout there are no prefixes. */
type Issued = { readonly prefixes: readonly string[]; readonly expiresAtMs: number };
/** `heardAtMs` is Infinity while the watch is being opened. */
type Watch = { readonly key: string; readonly check: WatcherCheck; heardAtMs: number };

const ANSWERS = ['prompt', 'prompt', 'slow', 'slow', 'throws', 'hangs', 'garbles'] as const;
const LIFETIME_MS = 6000;
const SLOW_MS_MAX = 7000;
const ACT_MS_MAX = 4000;
const RETRY_MS_MAX = 1000;
const NOTICED_MS_MAX = 15_000;
/** A batch that left its node in time arrives well within this. */
const IN_FLIGHT_MS = 100;

const TERMS = { strict: false, degraded: true, mode: 'causal', timeoutMs: TRY_TIMEOUT_MS } as const;

const covers = (prefixes: readonly string[], key: string): boolean =>
  prefixes.some((prefix) => key.startsWith(prefix));

export class Page {
  readonly name: string;
  readonly #dependencies: Dependencies;
  readonly #random: Random;
  readonly #clock: LifeClock;
  readonly #sockets: PageSockets;
  readonly #tokens: Tokens;
  readonly #transport: SocketTransport;
  readonly #keys: readonly string[];
  readonly #watches = new Map<string, Watch>();
  /** The user may now read these prefixes. */
  #prefixes: readonly string[];
  readonly #issued: Issued[] = [];
  /** A node may apply any token of `#issued` from this index on. A renewal has ended the rest. */
  #inForceFrom = 0;
  #stopRenewal: (() => void) | undefined;
  #isCalm = false;
  #stoppedAtMs = 0;

  constructor(dependencies: Dependencies, name: string) {
    const { world, scenario } = dependencies;
    const [random, clock] = [world.random(name), new LifeClock(world.clock)];
    const sockets = new PageSockets(world);
    this.name = name;
    this.#dependencies = dependencies;
    this.#random = random;
    this.#clock = clock;
    this.#sockets = sockets;
    this.#keys = this.#prefixes = scenario.keys.slice(0, PAGE_KEYS);
    this.#tokens = new Tokens(this.#fetchToken, clock);
    const options = { sockets, clock, random, token: this.#tokens, pingEveryMs: 1000 };
    this.#transport = new SocketTransport(sockets.addresses, options);
  }

  get isQuiet(): boolean {
    const sinceMs = this.#clock.monotonicMs() - QUIET_MS;
    const areQuiet = [...this.#watches.values()].every(({ heardAtMs }) => heardAtMs < sinceMs);
    return areQuiet && this.#stopRenewal === undefined && this.#sockets.areAlive;
  }

  open(): void {
    this.#dependencies.world.during(FAULTS_MS, () => (this.#isCalm = true));
    this.#watchAll();
    this.#later(ACT_MS_MAX, () => this.#act());
  }

  stop(): void {
    this.#stoppedAtMs = Math.min(...this.#wallTimes());
    this.#clock.end();
    this.#transport.close();
  }

  check(values: FinalValues): void {
    for (const key of this.#keys.filter((each) => covers(this.#prefixes, each))) {
      const { check } = this.#watches.get(key)!;
      check.settled(key, values.get(key)!, this.#stoppedAtMs, 'granted watches go on');
    }
  }

  #wallTimes(): readonly number[] {
    return this.#dependencies.world.hosts.map(({ clock }) => clock.wallMs());
  }

  #later(msMax: number, task: () => void): void {
    this.#clock.setTimeout(task, this.#random.fraction() * msMax);
  }

  #say(text: string): void {
    this.#dependencies.world.say(`${this.name} ${text}`);
  }

  readonly #fetchToken: TokenSource = (gave, threw) => {
    const answer = this.#isCalm ? 'prompt' : pick(this.#random, ANSWERS);
    this.#say(`calls its token function: ${answer}`);
    if (answer === 'hangs') return;
    if (answer === 'throws') return this.#later(10, () => threw('502'));
    if (answer === 'garbles') return this.#later(10, () => gave('Bad Gateway'));
    const delayMs = answer === 'slow' ? this.#random.integer(SLOW_MS_MAX) : 10;
    const prefixes = this.#prefixes;
    const expiresAtMs = Math.max(...this.#wallTimes()) + delayMs + LIFETIME_MS;
    this.#issued.push({ prefixes, expiresAtMs });
    const token = prefixes.length === 0 ? '' : tokenFor(this.name, prefixes, expiresAtMs);
    this.#clock.setTimeout(() => gave(token), delayMs);
  };

  #act(): void {
    if (this.#isCalm) return;
    const chance = this.#random.fraction();
    if (chance < 0.3) {
      this.#say('changes its network');
      this.#sockets.changeNetwork(this.#random.fraction() * NOTICED_MS_MAX);
    } else {
      this.#prefixes = chance < 0.4 ? [] : someOf(this.#random, this.#keys);
      this.#say(`may now read ${this.#prefixes.join() || 'nothing'}`);
      this.#renew();
    }
    this.#later(ACT_MS_MAX, () => this.#act());
  }

  /** Repeats the renewal until one succeeds. */
  #renew(): void {
    this.#stopRenewal?.();
    const from = this.#issued.length;
    const timer = this.#clock.setTimeout(() => this.#renew(), ACT_MS_MAX);
    const stopWaiting = this.#tokens.renew((failure) => {
      if (failure !== undefined) return;
      this.#clock.clearTimeout(timer);
      this.#stopRenewal = undefined;
      this.#inForceFrom = from;
      this.#say('has renewed its token');
      this.#dependencies.paths.add('token renewed');
      this.#watchAll();
    });
    this.#stopRenewal = () => {
      this.#clock.clearTimeout(timer);
      stopWaiting();
    };
  }

  /** The page also tries the keys that it may not read. */
  #watchAll(): void {
    const { history, scenario } = this.#dependencies;
    for (const key of this.#keys.filter((each) => !this.#watches.has(each))) {
      const check = new WatcherCheck(this.name, history, scenario.limits);
      const watch = { key, check, heardAtMs: Infinity };
      this.#watches.set(key, watch);
      this.#resume(watch);
    }
  }

  #resume(watch: Watch): void {
    const request = { type: 'watch', key: keyOfText(watch.key), ...TERMS } as const;
    watch.heardAtMs = Infinity;
    this.#later(RETRY_MS_MAX, () => {
      watch.check.reset();
      const timer = this.#clock.setTimeout(() => {
        call.cancel();
        this.#resume(watch);
      }, 2 * TRY_TIMEOUT_MS);
      const call = this.#transport.request(
        () => request,
        (ending) => {
          this.#clock.clearTimeout(timer);
          if (ending.type === 'replied') this.#heard(watch, ending.reply);
          else this.#resume(watch);
        },
      );
    });
  }

  #heard(watch: Watch, reply: FinalReply, known?: OpenWatch): void {
    if (reply.type === 'failed') {
      return this.#failed(watch, new CoterieError(reply.code, reply.message, reply.details));
    }
    if (reply.type !== 'changes') throw new TypeError(`a watch is answered with ${reply.type}`);
    const { key, check } = watch;
    const sentMs = Math.min(...this.#wallTimes()) - IN_FLIGHT_MS;
    const isGranted = this.#issued
      .slice(this.#inForceFrom)
      .some(({ prefixes, expiresAtMs }) => covers(prefixes, key) && expiresAtMs > sentMs);
    demand(isGranted, 'holders get only their grants', key, () => `${this.name} is told of ${key}`);
    for (const row of reply.rows) {
      const state = check.stateOf(row);
      this.#say(`at ${reply.node} sees ${key} = ${state.values.join(' and ') || 'nothing'}`);
      check.told(key, state);
    }
    watch.heardAtMs = this.#clock.monotonicMs();
    const open = known ?? reply.watch!;
    open.next((next) => this.#heard(watch, next, open));
  }

  #failed(watch: Watch, error: CoterieError): void {
    const { key } = watch;
    const text = `loses its watch of ${key}: ${error.code}, ${error.message}`;
    this.#say(text);
    if (mayResume(error)) return this.#resume(watch);
    const mayEnd = this.#issued
      .slice(this.#inForceFrom)
      .some(({ prefixes }) => !covers(prefixes, key));
    demand(mayEnd, 'granted watches go on', key, () => `${this.name} ${text}`);
    this.#watches.delete(key);
  }
}
