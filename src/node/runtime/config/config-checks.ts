/** Numbers that each could be and together cannot: how the settings of a node depend on each other. */
import type { Config } from './config.ts';
import { valueIn } from './limits.ts';

/**
 * What is wrong with `config` as a whole, as a sentence that names both settings; undefined if it
 * can be. Bounds of single numbers are checked where they are read (settings.ts).
 */
export const impossibleIn = (config: Config): string | undefined => {
  const { replica, admission, hintBatchBytesMax } = config;
  const named = (name: string): Sum => [name, valueIn(config, name)];
  const must: readonly (readonly [boolean, string])[] = [
    notAbove(named('suspicion.suspectAfterMs'), named('suspicion.downAfterMs')),
    notAbove(named('detectorTickMs'), named('suspicion.downAfterMs')),
    notAbove(named('redialMinMs'), named('redialMaxMs')),
    notAbove(named('patienceMs'), named('requestTimeoutMs')),
    notAbove(named('valueBytesMax'), named('replica.recordBytesMax')),
    roomFor(named('valueBytesMax'), named('links.clientFrameBytesMax')),
    // Owners that write a key at the same time each take that much. While half the buffer is owed one
    // more answer is sent, and a client that is cut off for it could never read the key.
    roomFor(
      ['six times replica.recordBytesMax', 6 * replica.recordBytesMax],
      named('clientBufferBytesMax'),
    ),
    // The merged record may end a batch that was almost full. A larger frame ends the link, and is
    // sent again on the next one.
    roomFor(
      [
        'hintBatchBytesMax and three times replica.recordBytesMax',
        hintBatchBytesMax + 3 * replica.recordBytesMax,
      ],
      named('links.peerFrameBytesMax'),
    ),
    // The owner of a batch rests ahead of it and behind it.
    notAbove(
      ['twice admission.restMaxMs', 2 * admission.restMaxMs],
      named('exchangeRepairTimeoutMs'),
    ),
  ];
  return must.find(([holds]) => !holds)?.[1];
};

/** A frame holds more than the values: keys, contexts, vectors. */
const FRAME_OVERHEAD_BYTES = 64 * 1024;

/** The largest batch that fits a frame between nodes even if it ends with a merged record. */
export const batchBytesThatFit = ({ links, replica }: Config): number =>
  Math.max(1, links.peerFrameBytesMax - 3 * replica.recordBytesMax - FRAME_OVERHEAD_BYTES);

const MESSAGE_BYTES_MAX = 8 * 1024 * 1024;

/** The largest message of the Redis port. A link and a subscriber each have room for a few of them. */
export const messageBytesMaxOf = (config: Config): number => {
  const { links, peerBufferBytesMax, clientBufferBytesMax, valueBytesMax } = config;
  const fits = Math.min(
    links.peerFrameBytesMax - FRAME_OVERHEAD_BYTES,
    Math.floor(Math.min(peerBufferBytesMax, clientBufferBytesMax) / 4),
  );
  return Math.max(valueBytesMax, Math.min(MESSAGE_BYTES_MAX, fits));
};

type Sum = readonly [name: string, value: number];

const notAbove = ([a, aValue]: Sum, [b, bValue]: Sum) =>
  [aValue <= bValue, `${a} (${aValue}) is above ${b} (${bValue})`] as const;

const roomFor = ([a, aValue]: Sum, [b, bValue]: Sum) =>
  [
    aValue + FRAME_OVERHEAD_BYTES <= bValue,
    `${b} (${bValue}) has no room for ${a} (${aValue}) and ${FRAME_OVERHEAD_BYTES} bytes around it`,
  ] as const;
