/**
 * Predicts how much room the replies of one connection need, so that commands wait for it before
 * they run (RULES A20).
 */
import type { Key } from '../core/base/ids.ts';
import type { Command } from '../core/datatypes/operation.ts';
import type { Config } from '../node/config/config.ts';
import { LARGE_REPLY_BYTES } from '../node/memory/flow-control.ts';
import type { FlowControl } from '../node/memory/flow-control.ts';
import type { Room } from '../node/memory/room-queue.ts';
import type { Plan } from './commands/plan.ts';
import { hasLargeReply, isListing, isWrite } from './requests/command-costs.ts';

/** A command whose reply is expected to be small has this in place of a reservation. */
export const NO_ROOM: Room = { isGranted: true, release: () => undefined };

export class ReplySizes {
  readonly #config: Config;
  readonly #flow: FlowControl;
  /** This maps a command's name to the most memory that its last reply took. */
  readonly #lastBytes = new Map<string, number>();
  #lastKey: Key | undefined;

  constructor(config: Config, flow: FlowControl) {
    this.#config = config;
    this.#flow = flow;
  }

  /** Returns undefined if the reply has one value at most. Such a command never waits. */
  reserve(name: string, plan: Plan): Room | undefined {
    if (plan.type !== 'keys') {
      const { replyBytesMax } = plan;
      return replyBytesMax === undefined
        ? undefined
        : this.#flow.reserve('large reply', replyBytesMax);
    }
    const firstBytes = this.#firstBytesOf(plan);
    if (firstBytes === undefined) return undefined;
    const { key, commands } = plan.parts[0]!;
    if (plan.parts.length === 1 && !commands.some(isWrite)) {
      // A read of one key can be deferred once its size is known, so it needs no estimate.
      const isKnown = key === this.#lastKey && this.#lastBytes.has(name);
      this.#lastKey = key;
      if (!isKnown) return NO_ROOM;
    }
    const lastBytes = this.#lastBytes.get(name);
    const bytes = lastBytes ?? firstBytes;
    if (bytes <= LARGE_REPLY_BYTES.value) return NO_ROOM;
    return this.#flow.reserve(lastBytes === undefined ? 'unknown reply' : 'large reply', bytes);
  }

  learn(name: string, bytes: number): void {
    this.#lastBytes.set(name, bytes);
  }

  /**
   * Returns the reservation for a command's first use, which is the most that its reply may take. A
   * script reserves nothing, since it seldom lists a collection.
   */
  #firstBytesOf({ parts }: Plan & { readonly type: 'keys' }): number | undefined {
    const { clientBufferBytesMax, collections, valueBytesMax } = this.#config;
    let [values, listings] = [0, 0];
    for (const { commands } of parts) {
      for (const command of commands) {
        if (listsMany(command)) listings += 1;
        else if (hasLargeReply(command)) values += 1;
      }
    }
    if (listings === 0 && values <= 1)
      return parts[0]?.commands[0]?.name.startsWith('eval') ? 0 : undefined;
    return Math.min(clientBufferBytesMax, values * valueBytesMax + listings * collections.bytesMax);
  }
}

/** A pop without a count gives one element. */
const listsMany = (command: Command): boolean =>
  isListing(command) && (command.args.length > 0 || !isWrite(command));
