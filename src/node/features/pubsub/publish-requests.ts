/** Runs the coordinators of publishes, and keeps waiting publishes in order (RULES P2, P4). */
import { publishMachine } from '../../../../actors/pubsub.ts';
import type { PublishInput } from '../../../../actors/pubsub.ts';
import type { Key, NodeId } from '../../../core/base/ids.ts';
import { isSentinelEvent } from '../../../core/base/sentinel-events.ts';
import type { Slices } from '../../../core/base/slices.ts';
import type { FinalReply } from '../../../wire/client-messages.ts';
import type { RequestId } from '../../../wire/peer-messages.ts';
import type { PublishRequest } from '../../../wire/pubsub-messages.ts';
import type { Answer } from '../../runtime/capability/client-requests.ts';
import type { Config } from '../../runtime/config/config.ts';
import type { Nursery } from '../../requests/coordinator/nursery.ts';
import { failed } from '../../requests/coordinator/refusals.ts';
import { Replies } from '../../requests/coordinator/replies.ts';
import type { Turns } from '../../runtime/turns/turns.ts';
import type { Mailboxes } from './mailboxes.ts';
import type { MessageRouter, Route } from './message-router.ts';

export type PublishRequestsDependencies = {
  readonly self: NodeId;
  readonly config: Config;
  readonly nursery: Nursery;
  readonly mailboxes: Mailboxes;
  readonly turns: Turns;
  readonly isSentinel: boolean;
};

type Unsent = { readonly routing: Slices<Route>; route?: Route };

export class PublishRequests {
  readonly #dependencies: PublishRequestsDependencies;
  readonly #router: MessageRouter;
  readonly #replies: Replies<FinalReply>;
  /** Oldest first. */
  readonly #unsent = new Map<RequestId, Unsent>();

  constructor(dependencies: PublishRequestsDependencies, router: MessageRouter) {
    this.#dependencies = dependencies;
    this.#router = router;
    this.#replies = new Replies(dependencies.nursery, (request) => this.#unsent.delete(request));
  }

  start(publish: PublishRequest, timeoutMs: number, hear: Answer): void {
    const { kind, channel, payload } = publish;
    if (this.#dependencies.isSentinel && isSentinelEvent(kind, channel)) {
      const message = `with the setting redisSentinel, the channel ${channel} is reserved for Sentinel's events`;
      return hear(failed('FORBIDDEN', message));
    }
    const valueBytesMax = publish.payloadBytesMax ?? this.#dependencies.config.valueBytesMax;
    if (payload.length > valueBytesMax) {
      const message = `a message must be at most ${valueBytesMax} bytes, found ${payload.length} (see the setting valueBytesMax)`;
      return hear(failed('VALUE_TOO_LARGE', message, { valueBytesMax }));
    }
    const inputOf = (request: RequestId): PublishInput => {
      const unsent = { routing: this.#router.routeOf({ kind, channel, payload }) };
      const hasRoom = this.#unsent.size === 0 && this.#prepare(unsent);
      this.#unsent.set(request, unsent);
      return { request, key: channel as Key, timeoutMs, hasRoom, ports: this.#ports };
    };
    this.#replies.start({ logic: publishMachine, inputOf, hear, outcome: 'unknown' });
  }

  /** Sends the waiting publishes. Call it whenever a link may have capacity again. */
  readonly resume = (): void => {
    for (const [request, unsent] of this.#unsent) {
      if (!this.#prepare(unsent)) return;
      this.#dependencies.nursery.deliver(request, { type: 'budget.freed' });
    }
  };

  /** Finds the route as far as the turn allows. Returns whether the message can be sent now. */
  #prepare(unsent: Unsent): boolean {
    const { mailboxes, turns } = this.#dependencies;
    if (!this.#router.canRoute()) return false;
    while (!mailboxes.holdBack(this.resume)) {
      if (unsent.route === undefined) {
        const next = unsent.routing.next();
        if (next.done === true) unsent.route = next.value;
        else turns.spend(next.value);
      }
      if (unsent.route !== undefined) return this.#router.hasRoom(unsent.route);
    }
    return false;
  }

  readonly #ports: PublishInput['ports'] = {
    send: (request) => {
      const route = this.#unsent.get(request)!.route!;
      const { self: node } = this.#dependencies;
      const results = [BigInt(route.subscribers)];
      this.#router.send(route);
      this.#replies.answer(request, { type: 'operated', results, node, degraded: false });
    },
    reply: (request, reply) => this.#replies.answer(request, reply),
  };
}
