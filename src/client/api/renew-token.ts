/** Renews a client's token on demand, as an operation with a timeout. */
import { CoterieError } from '../../core/base/errors.ts';
import type { OperationOptions } from '../calls/options.ts';
import { UNANSWERED } from '../transport/tokens.ts';
import type { Executor } from './executor.ts';

export const renewToken = (executor: Executor, options: OperationOptions): Promise<void> =>
  executor.whole(options, ({ deadlineMs, signal }) => {
    const { clock, tokens } = executor;
    if (tokens === undefined) {
      throw new CoterieError('BAD_ARGUMENT', 'renewToken needs a function as the option token');
    }
    return new Promise((resolve, reject) => {
      const end = (error?: CoterieError): void => {
        stopWaiting();
        offClose();
        clock.clearTimeout(timer);
        signal?.removeEventListener('abort', cancel);
        if (error === undefined) resolve();
        else reject(error);
      };
      const cancel = (): void =>
        end(new CoterieError('CANCELLED', 'the renewal was cancelled', {}, signal?.reason));
      const timer = clock.setTimeout(() => {
        const why = tokens.isDemanded ? UNANSWERED : 'a node has not confirmed the token';
        end(new CoterieError('TIMEOUT', why));
      }, deadlineMs - clock.monotonicMs());
      const stopWaiting = tokens.renew((failure) =>
        end(failure === undefined ? undefined : new CoterieError('UNREACHABLE', failure)),
      );
      const offClose = executor.onClose(cancel);
      signal?.addEventListener('abort', cancel);
      if (signal?.aborted === true) cancel();
    });
  });
