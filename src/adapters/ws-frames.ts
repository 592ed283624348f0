/**
 * Encodes messages as WebSocket frames (RFC 6455, 5.2): each as one binary frame, all in one
 * buffer, so that one write sends them all. ws would need two writes per message, and more objects.
 */

const FINAL_BINARY = 0x82;
const FINAL_PONG = 0x8a;
const MASKED = 0x80;
const MASK_BYTES = 4;
/** The longest length in one byte. TWO_BYTES and EIGHT_BYTES say that the length follows in as many. */
const SHORT_MAX = 125;
const TWO_BYTES = 126;
const EIGHT_BYTES = 127;

/**
 * `end`: the dialling side must mask. A mask of zeros leaves the bytes as they are. Real masks keep
 * web pages from sending what a proxy would take for HTTP, and no page is on this side.
 */
export const framesOf = (messages: readonly Uint8Array[], end: 'dialled' | 'accepted'): Buffer => {
  const maskBytes = end === 'dialled' ? MASK_BYTES : 0;
  let length = 0;
  for (const message of messages) length += headBytes(message.length) + maskBytes + message.length;
  const frames = Buffer.allocUnsafe(length);
  let at = 0;
  for (const message of messages) {
    at = writeHead(frames, at, message.length, end === 'dialled' ? MASKED : 0);
    for (let left = maskBytes; left > 0; left--) frames[at++] = 0;
    frames.set(message, at);
    at += message.length;
  }
  return frames;
};

/** What precedes a message of `length` bytes from the accepting side. */
export const headOf = (length: number): Buffer => {
  const head = Buffer.allocUnsafe(headBytes(length));
  writeHead(head, 0, length, 0);
  return head;
};

/** The accepting side's answer to a ping that carried `data`. */
export const pongOf = (data: Uint8Array): Buffer => {
  const frame = framesOf([data], 'accepted');
  frame[0] = FINAL_PONG;
  return frame;
};

const headBytes = (length: number): number => (length <= SHORT_MAX ? 2 : length <= 0xffff ? 4 : 10);

const writeHead = (into: Buffer, from: number, length: number, masked: number): number => {
  into[from] = FINAL_BINARY;
  if (length <= SHORT_MAX) {
    into[from + 1] = masked | length;
    return from + 2;
  }
  if (length <= 0xffff) {
    into[from + 1] = masked | TWO_BYTES;
    return into.writeUInt16BE(length, from + 2);
  }
  into[from + 1] = masked | EIGHT_BYTES;
  into.writeUInt32BE(Math.floor(length / 2 ** 32), from + 2);
  return into.writeUInt32BE(length % 2 ** 32, from + 6);
};
