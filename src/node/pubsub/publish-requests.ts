/** Runs the coordinators of publishes, and keeps those in order that wait for a link (RULES P2, P4). */
import { publishMachine } from '../../../actors/pubsub.ts';
import type { PublishInput } from '../../../actors/pubsub.ts';
import type { Key, NodeId } from '../../core/base/ids.ts';
import type { FinalReply } from '../../wire/client-messages.ts';
import type { RequestId } from '../../wire/peer-messages.ts';
import type { PublishRequest } from '../../wire/pubsub-messages.ts';
import type { Answer } from '../capability/client-requests.ts';
import type { Config } from '../config/config.ts';
import type { Nursery } from '../coordinator/nursery.ts';
import { failed } from '../coordinator/refusals.ts';
import { Replies } from '../coordinator/replies.ts';
import type { MessageRouter, Route } from './message-router.ts';

export type PublishRequestsDependencies = {
  readonly self: NodeId;
  readonly config: Config;
  readonly nursery: Nursery;
};

export class PublishRequests {
  readonly #dependencies: PublishRequestsDependencies;
  readonly #router: MessageRouter;
  readonly #replies: Replies<FinalReply>;
  /** Oldest first. */
  readonly #unsent = new Map<RequestId, Route>();

  constructor(dependencies: PublishRequestsDependencies, router: MessageRouter) {
    this.#dependencies = dependencies;
    this.#router = router;
    this.#replies = new Replies(dependencies.nursery, (request) => this.#unsent.delete(request));
  }

  start({ kind, channel, payload, timeoutMs }: PublishRequest, hear: Answer): void {
    const { self, config } = this.#dependencies;
    const { valueBytesMax } = config;
    if (payload.length > valueBytesMax) {
      const message = `a message is at most ${valueBytesMax} bytes, found ${payload.length}`;
      return hear(failed('VALUE_TOO_LARGE', message, { valueBytesMax }));
    }
    const inputOf = (request: RequestId): PublishInput => {
      const route = this.#router.routeOf({ kind, channel, payload });
      const hasRoom = this.#unsent.size === 0 && this.#router.hasRoom(route);
      this.#unsent.set(request, route);
      const results = [BigInt(route.subscribers)];
      const receipt = { type: 'operated', results, node: self, degraded: false } as const;
      return { request, key: channel as Key, timeoutMs, hasRoom, receipt, ports: this.#ports };
    };
    this.#replies.start({ logic: publishMachine, inputOf, hear, outcome: 'unknown' });
  }

  /** Call when a link may have room again. */
  resume(): void {
    for (const [request, route] of this.#unsent) {
      if (!this.#router.hasRoom(route)) return;
      this.#dependencies.nursery.deliver(request, { type: 'budget.freed' });
    }
  }

  readonly #ports: PublishInput['ports'] = {
    send: (request) => this.#router.send(this.#unsent.get(request)!),
    reply: (request, reply) => this.#replies.answer(request, reply),
  };
}
