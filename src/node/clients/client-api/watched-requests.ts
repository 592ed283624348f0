/** Tells the inspector of each request of a client, and of its replies. */
import type { Watch } from '../../../ports/watch.ts';
import type { ServedRequest } from '../../runtime/capability/client-requests.ts';

type Handle = ServedRequest['handle'];

export const watchingRequests =
  (watch: Pick<Watch, 'asked'>, handle: Handle): Handle =>
  (request, answer, deadline) => {
    // The Redis port tells of its commands itself.
    const asked = deadline.watched === undefined ? watch.asked(request) : undefined;
    const watched = (deadline.watched ??= asked);
    if (watched === undefined) return handle(request, answer, deadline);
    const hear: typeof answer = (reply) => {
      try {
        // The slow log names the request before the inspector decides whether to keep it.
        watched.within(() => answer(reply));
      } finally {
        asked?.replied(reply);
      }
    };
    handle(request, hear, deadline);
  };
