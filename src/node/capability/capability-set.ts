/** Joins what the capabilities of one node export. */
import type { ActorInputs } from '../../../actors/long-lived.ts';
import type { Metric } from '../../ports/metric.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';
import type { Status } from '../telemetry/status.ts';
import type { AdminCommand, AdminCommands } from './admin-commands.ts';
import type { Capability, MessageHandler, NodeEvents } from './capability.ts';

/** It exists before its members, because they and the components need its `events`. */
export class CapabilitySet {
  readonly #members: Capability[] = [];
  readonly #handlers = new Map<string, readonly MessageHandler[]>();
  readonly #commands: Record<string, AdminCommand> = {};
  readonly #listeners: { [Name in keyof NodeEvents]?: NodeEvents[Name][] } = {};

  readonly events: NodeEvents = {
    housekeeping: this.#emitter('housekeeping'),
    ringChanged: this.#emitter('ringChanged'),
    linksChanged: this.#emitter('linksChanged'),
    peerLost: this.#emitter('peerLost'),
    peerRecovered: this.#emitter('peerRecovered'),
    healthChanged: this.#emitter('healthChanged'),
    recordChanged: this.#emitter('recordChanged'),
    valuesExpired: this.#emitter('valuesExpired'),
    recordsLost: this.#emitter('recordsLost'),
    diskDistrusted: this.#emitter('diskDistrusted'),
    recordMissed: this.#emitter('recordMissed'),
    leavesSuspected: this.#emitter('leavesSuspected'),
    stopping: this.#emitter('stopping'),
  };

  /** Handlers and listeners run in the order of these calls. Throws if a command's name is taken. */
  add(capability: Capability): void {
    const { messages = {}, commands = {}, on = {} } = capability;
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

  handlersOf(type: PeerMessage['type']): readonly MessageHandler[] {
    return this.#handlers.get(type) ?? [];
  }

  status(): Status {
    const fields = this.#members.map(({ status }) => status?.());
    const notes = this.#members.flatMap((member) => member.notes?.() ?? []);
    return Object.assign({}, ...fields, { notes: notes.filter(Boolean) }) as Status;
  }

  metrics(): readonly Metric[] {
    return this.#members.flatMap(({ metrics }) => metrics?.() ?? []);
  }

  /** Lets each capability finish its work, one after the other, and then calls `done`. */
  drain(done: () => void): void {
    const drains = this.#members.flatMap(({ drain }) => drain ?? []);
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
