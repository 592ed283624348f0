/** Counts, charges and attributes the requests of an in-process client, which has no session. */
import type { ClientHandler } from '../../../wire/client-messages.ts';
import { payloadBytesOf } from '../../../wire/message-records.ts';
import { REQUEST_STEPS } from './client-session.ts';
import type { ClientIdentity } from './connections.ts';
import type { LocalTraffic } from './local-traffic.ts';
import { bytesOfReply } from './reply-bytes.ts';
import type { RequestTimer } from './request-timer.ts';

type Dependencies = {
  readonly handler: ClientHandler;
  readonly timer: RequestTimer;
  readonly stop: { readonly isRefusing: boolean };
  readonly rows: LocalTraffic;
  /** Charges the budget of the turn (RULES A19). */
  readonly spend: (steps: number) => void;
};

export const localHandler = (
  { handler, timer, stop, rows, spend }: Dependencies,
  identity: ClientIdentity,
): ClientHandler => ({
  ...handler,
  handle: (request, reply, deadline) => {
    const traffic = rows.of(identity);
    const requests = 'requests' in request ? request.requests.length : 1;
    const bytesIn = payloadBytesOf(request);
    traffic.requests += requests;
    traffic.bytesIn += bytesIn;
    spend(requests * REQUEST_STEPS + bytesIn);
    const hear: typeof reply = (answer) => {
      const bytesOut = bytesOfReply(answer);
      traffic.bytesOut += bytesOut;
      spend(bytesOut);
      timer.attribute(answer, { identity, traffic });
      if (answer.type !== 'failed' || !stop.isRefusing) return reply(answer);
      // A client in this process has no other node to ask.
      reply({ ...answer, details: { ...answer.details, retryable: false } });
    };
    handler.handle(request, hear, deadline);
  },
});
