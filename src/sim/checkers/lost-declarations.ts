/**
 * Recognises the answers that the limit of RULES S1 covers: nodes whose disks have lost the declaration
 * of a strong prefix take its keys for plain ones, until they meet a node that knows better. It also
 * notices when no disk at all remembers the first epochs (S2).
 */
import type { NodeId } from '../../core/base/ids.ts';
import { strongPrefixesIn } from '../../core/strong/prefixes.ts';
import { loadBook } from '../../node/storage/meta/book-store.ts';
import type { HandledReply, HandledRequest } from '../../wire/client-messages.ts';
import type { History } from '../world/history.ts';
import type { Host, World } from '../world/world.ts';

export class LostDeclarations {
  /** This is when the cluster lost its last disk, or Infinity if it has not. */
  allLostMs = Infinity;
  readonly #replies = new WeakSet<HandledReply>();

  constructor(world: World, history: History) {
    const requests = new WeakSet<HandledRequest>();
    const hasLostDisk = (id: NodeId): boolean =>
      history.losses.some(({ node, of }) => node === id && of === 'disk');
    const hasForgotten = ({ id, disk }: Host): boolean =>
      hasLostDisk(id) && strongPrefixesIn(loadBook(disk.platter).history).founded.size === 0;
    world.observe((event, atMs) => {
      if (event.type === 'lost' && world.hosts.every(hasForgotten)) {
        this.allLostMs = Math.min(this.allLostMs, atMs);
      } else if (event.type === 'asked' && hasLostDisk(event.host.id)) {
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
