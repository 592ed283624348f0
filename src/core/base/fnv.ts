/** FNV-1a, 32 bits: a quick hash of text for tables and labels, not a digest. */
export const FNV_START = 0x811c9dc5;

/** A signed integer. `start`: another seed, or the hash of the text before this. */
export const fnv1a = (text: string, start = FNV_START): number => {
  let hash = start;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash;
};

/** The same of the byte string that `bytes` are from `from` to `to`. */
export const fnv1aOfBytes = (bytes: Uint8Array, from: number, to = bytes.length): number => {
  let hash = FNV_START;
  for (let at = from; at < to; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193);
  return hash;
};
