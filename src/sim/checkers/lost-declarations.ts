/**
 * Recognises the answers that the limit of RULES S1 covers: nodes whose disks have lost the declaration
 * of a strong prefix take its keys for plain ones, until they meet a node that knows better.
 */
import type { NodeId } from '../../core/base/ids.ts';
import { strongPrefixesIn } from '../../core/strong/prefixes.ts';
import type { HandledReply, HandledRequest } from '../../wire/client-messages.ts';
import type { History } from '../world/history.ts';
import type { World } from '../world/world.ts';

export class LostDeclarations {
  readonly #replies = new WeakSet<HandledReply>();

  constructor(world: World, history: History) {
    const requests = new WeakSet<HandledRequest>();
    const hasLostDisk = (id: NodeId): boolean =>
      history.losses.some(({ node, of }) => node === id && of === 'disk');
    world.observe((event) => {
      if (event.type === 'asked' && hasLostDisk(event.host.id)) {
        const { declared } = strongPrefixesIn(event.host.node!.ringView.inForce.history);
        if (declared.length === 0) requests.add(event.request);
      } else if (event.type === 'answered' && requests.has(event.request)) {
        const { reply } = event;
        if (reply.type !== 'applied' || reply.acks.every(hasLostDisk)) this.#replies.add(reply);
      }
    });
  }

  /** Whether only such nodes had a part in `reply`, so that it says nothing of the strong key. */
  covers(reply: HandledReply): boolean {
    return this.#replies.has(reply);
  }
}
