/** Combines the capabilities of one node. */
import type { ActorInputs } from '../../../../actors/long-lived.ts';
import type { Deadline } from '../../../core/base/deadline.ts';
import type { Metric } from '../../../ports/metric.ts';
import type { HandledRequest } from '../../../wire/client-messages.ts';
import type { PeerMessage } from '../../../wire/peer-messages.ts';
import { joinNotes, withoutConsequences } from '../telemetry/notes.ts';
import type { Status } from '../telemetry/status.ts';
import type { AdminCommand, AdminCommands } from './admin-commands.ts';
import type { Capability, MessageHandler, NodeEvents } from './capability.ts';
import type { Answer, Interceptor, ServedRequest } from './client-requests.ts';

/** The set is created empty, because the capabilities and the components need its `events`. */
export class CapabilitySet {
  readonly #members: Capability[] = [];
  readonly #handlers = new Map<string, readonly MessageHandler[]>();
  readonly #requests = new Map<string, ServedRequest>();
  readonly #interceptors: Interceptor[] = [];
  readonly #commands: Record<string, AdminCommand> = {};
  readonly #listeners: { [Name in keyof NodeEvents]?: NodeEvents[Name][] } = {};

  readonly events: NodeEvents = {
    housekeeping: this.#emitter('housekeeping'),
    ringChanged: this.#emitter('ringChanged'),
    linksChanged: this.#emitter('linksChanged'),
    peerLost: this.#emitter('peerLost'),
    peerRecovered: this.#emitter('peerRecovered'),
    peerHeard: this.#emitter('peerHeard'),
    phaseChanged: this.#emitter('phaseChanged'),
    healthChanged: this.#emitter('healthChanged'),
    resumed: this.#emitter('resumed'),
    recordChanged: this.#emitter('recordChanged'),
    valuesExpired: this.#emitter('valuesExpired'),
    recordsLost: this.#emitter('recordsLost'),
    diskDistrusted: this.#emitter('diskDistrusted'),
    recordMissed: this.#emitter('recordMissed'),
    leavesSuspected: this.#emitter('leavesSuspected'),
    strongKeyRestored: this.#emitter('strongKeyRestored'),
    handOverAsked: this.#emitter('handOverAsked'),
    fellSilent: this.#emitter('fellSilent'),
    stopping: this.#emitter('stopping'),
    stopped: this.#emitter('stopped'),
  };

  /** Handlers and listeners run in the order of these calls. Throws if a name is taken. */
  add(capability: Capability): void {
    const { requests = {}, intercept, messages = {}, commands = {}, on = {} } = capability;
    for (const [type, served] of Object.entries(requests)) {
      if (this.#requests.has(type)) throw new Error(`two capabilities serve the request ${type}`);
      this.#requests.set(type, served as ServedRequest);
    }
    if (intercept !== undefined) this.#interceptors.push(intercept);
    for (const [name, command] of Object.entries(commands)) {
      if (Object.hasOwn(this.#commands, name)) throw new Error(`two commands are named ${name}`);
      this.#commands[name] = command;
    }
    for (const [type, handler] of Object.entries(messages)) {
      this.#handlers.set(type, [...(this.#handlers.get(type) ?? []), handler as MessageHandler]);
    }
    for (const [name, listener] of Object.entries(on)) {
      this.#listeners[name as keyof NodeEvents]?.push(listener as () => void);
    }
    this.#members.push(capability);
  }

  get commands(): AdminCommands {
    return this.#commands;
  }

  get actorInputs(): ActorInputs {
    return Object.assign({}, ...this.#members.map(({ actors }) => actors)) as ActorInputs;
  }

  /** Throws if no capability declares requests of this type. */
  served(type: HandledRequest['type']): ServedRequest {
    const served = this.#requests.get(type);
    if (served === undefined) throw new Error(`no capability serves the request ${type}`);
    return served;
  }

  intercept(request: HandledRequest, answer: Answer, deadline: Deadline): boolean {
    return this.#interceptors.some((intercept) => intercept(request, answer, deadline));
  }

  mayLeave(): boolean {
    return this.#members.every(({ mayLeave }) => mayLeave?.() !== false);
  }

  handlersOf(type: PeerMessage['type']): readonly MessageHandler[] {
    return this.#handlers.get(type) ?? [];
  }

  status(): Status {
    const fields = this.#members.map(({ status }) => status?.());
    const all = joinNotes(this.#members.map((member) => member.notes?.() ?? {}));
    const notesByCode = withoutConsequences(all);
    const notes = Object.values(notesByCode).flat();
    return Object.assign({}, ...fields, { notes, notesByCode }) as Status;
  }

  metrics(): readonly Metric[] {
    return this.#members.flatMap(({ metrics }) => metrics?.() ?? []);
  }

  /** Lets each capability finish its work, one after the other, and then calls `done`. */
  drain(done: () => void, step: 'beforeDrain' | 'drain' = 'drain'): void {
    const drains = this.#members.flatMap((member) => member[step] ?? []);
    const next = (): void => (drains.shift() ?? done)(next);
    next();
  }

  #emitter<Name extends keyof NodeEvents>(name: Name): NodeEvents[Name] {
    const listeners: ((...facts: unknown[]) => void)[] = [];
    this.#listeners[name] = listeners as never;
    return (...facts: unknown[]): void => {
      for (const listener of listeners) listener(...facts);
    };
  }
}
