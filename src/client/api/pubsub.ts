/** Publishes messages, and subscribes to them (RULES P). A subscription is kept open like a watch. */
import { bytesOfString } from '../../core/base/ids.ts';
import { checkedKey } from '../../wire/fields.ts';
import { bytesOfPart, bytesToSend } from '../calls/inputs.ts';
import type { KeyPart, ValueInput } from '../calls/inputs.ts';
import type { PublishOptions, SubscribeOptions } from '../calls/options.ts';
import { text } from '../datatypes/codecs.ts';
import type { Executor } from './executor.ts';
import { expected } from './requests.ts';
import { keepWatching } from './watch-loop.ts';

export type Message =
  | {
      readonly channel: string;
      readonly bytes: Uint8Array;
      /** Throws CoterieError BAD_ARGUMENT if the bytes are not UTF-8. */
      text(): string;
      readonly reset?: undefined;
    }
  /** The subscription was lost and is open again, or its node has paused. Messages may have been missed. */
  | { readonly reset: true };

/** A pattern may match channels that are not UTF-8, which must not end the subscription. */
const lenient = new TextDecoder();

const channelOf = (name: KeyPart): string => checkedKey(bytesOfPart(name, 'a channel'));

/** A publish is not retried, since the message could arrive twice or out of order. */
export const publish = (
  executor: Executor,
  channel: KeyPart,
  message: ValueInput,
  options: PublishOptions,
): Promise<number> =>
  executor.whole(options, async (timed) => {
    const request = {
      type: 'publish',
      kind: 'channel',
      channel: channelOf(channel),
      payload: bytesToSend(message),
    } as const;
    await executor.keyRequests.ended();
    const reply = await executor.run((timeoutMs) => ({ ...request, timeoutMs }), timed, {
      tries: 'one',
    });
    return Number(expected(reply, 'operated').results[0]);
  });

export const subscribe = async (
  executor: Executor,
  channels: KeyPart | readonly KeyPart[],
  options: SubscribeOptions,
): Promise<AsyncGenerator<Message, void, void>> => {
  const kind = options.pattern ? 'pattern' : 'channel';
  const names = [channels].flat().map(channelOf);
  const messages = keepWatching<Message>(
    executor,
    { method: 'subscribe' },
    (timeoutMs) => ({ type: 'subscribe', kind, names, timeoutMs }),
    options,
    ({ rows, caughtUp }) =>
      caughtUp
        ? [{ reset: true }]
        : rows.map(({ sort, values: [bytes] }) => ({
            channel: lenient.decode(bytesOfString(sort)),
            bytes: bytes!,
            text: () => text.decode(bytes!),
          })),
  );
  // Skip the first confirmation, which callers must not see as a reset.
  await messages.next();
  return messages;
};
