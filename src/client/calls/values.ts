/** What a get returns: the siblings of a key, and the context that lets a put replace them. */
import { sameBytes } from '../../core/base/bytes.ts';
import { CoterieError } from '../../core/base/errors.ts';
import type { Key } from '../../core/base/ids.ts';
import type { KeyState } from '../../core/record/record.ts';
import type { TypedContent, ValueReply } from '../../wire/client-messages.ts';
import { decoding, json, text } from '../datatypes/codecs.ts';
import type { Codec } from '../datatypes/codecs.ts';
import { seenIn } from '../datatypes/mergeable.ts';
import type { Mergeable } from '../datatypes/mergeable.ts';
import type { StandardSchema } from '../datatypes/schema.ts';
import { textOfContext } from './inputs.ts';

export const wrongType = (found: string, wanted: string): CoterieError =>
  new CoterieError('WRONG_TYPE', `this key holds a ${found}, not ${wanted}`, { found });

/** Holds the key for errors. A private field could not be read through a proxy, such as Vue's. */
const KEY = Symbol('key');
export const keyOfRead = (read: Values): Key => Reflect.get(read, KEY) as Key;

/** What R replicas know of a key: no value, one, or several concurrent siblings. */
export class Values {
  readonly state: KeyState;
  /** The siblings, in no particular order; empty unless the state is `found`. */
  readonly values: readonly Uint8Array[];
  /**
   * Only of a counter or a collection. `values` then holds the counter's decimal text, or else
   * nothing, and the methods throw CoterieError WRONG_TYPE for a collection.
   */
  declare readonly content?: TypedContent;
  /** Opaque; pass it to the put that replaces what was read here. */
  readonly context: Uint8Array;
  /** The node that answered, if it said so. */
  readonly node: string | undefined;
  /** Fewer than R owners answered, so this may lack writes that were applied earlier. */
  readonly degraded: boolean;
  /** Only of a strong key. It grows with each change, also after a delete. */
  declare readonly version?: number;
  /** Only from a get, of a value that expires: when, in ms since 1970. Of siblings, the last. */
  declare readonly expiresAtMs?: number;

  constructor(
    { state, values, content, context, node, degraded, version, expiresAt }: ValueReply,
    key: Key,
  ) {
    Object.defineProperty(this, KEY, { value: key });
    this.state = state;
    this.values = values;
    if (content !== undefined) this.content = content;
    this.context = context;
    if (version !== undefined) this.version = version;
    if (expiresAt !== undefined) this.expiresAtMs = expiresAt;
    this.node = node;
    this.degraded = degraded === true;
  }

  /** `context` as text, for a form or a URL. */
  get contextText(): string {
    return textOfContext(this.context);
  }

  toJSON(): object {
    return { ...this, contextText: this.contextText };
  }

  /** The one value, or undefined. Throws CoterieError BAD_ARGUMENT if there are siblings. */
  bytes(): Uint8Array | undefined {
    checkNoSiblings(this.values);
    return plainOf(this)[0];
  }

  /** Like `bytes`, decoded. Throws CoterieError BAD_ARGUMENT if it is not UTF-8 as well. */
  text(): string | undefined {
    return this.bytes() && this.texts()[0];
  }

  /** Each sibling as text. Throws CoterieError BAD_ARGUMENT if one is not UTF-8. */
  texts(): readonly string[] {
    return this.decoded(text);
  }

  /** All siblings merged, as a reader of `type` sees them; an empty face if there are none. */
  as<State, Face>(type: Mergeable<State, Face, never>): Face {
    return decoding(keyOfRead(this), () => seenIn(type, plainOf(this)));
  }

  /** Each sibling decoded. Throws CoterieError BAD_ARGUMENT. */
  decoded<T>(codec: Codec<T>): readonly T[] {
    return decoding(keyOfRead(this), () => plainOf(this).map((value) => codec.decode(value)));
  }

  /** Each sibling parsed. Throws CoterieError BAD_ARGUMENT if one is not JSON, or fails `schema`. */
  json<T = unknown>(schema?: StandardSchema<T>): readonly T[] {
    return this.decoded(json(schema));
  }
}

/** Throws CoterieError BAD_ARGUMENT for more than one value. */
export const checkNoSiblings = (values: readonly unknown[]): void => {
  if (values.length > 1) {
    const message = `this key has ${values.length} siblings: merge them, as update() does, or overwrite them with set()`;
    throw new CoterieError('BAD_ARGUMENT', message, { siblings: values.length });
  }
};

/** Takes equal siblings as one value. Throws CoterieError TOO_MANY_SIBLINGS for different ones. */
export const onlyValueOf = ({ values }: Values, method: string): Uint8Array | undefined => {
  if (values.every((value) => sameBytes(value, values[0]!))) return values[0];
  const message =
    `this key has ${values.length} values, and ${method} would drop all but one: ` +
    'get them, and set the value to keep';
  throw new CoterieError('TOO_MANY_SIBLINGS', message, { siblings: values.length });
};

const plainOf = ({ values, content }: Values): readonly Uint8Array[] => {
  if (content !== undefined && values.length === 0) throw wrongType(content.type, 'a plain value');
  return values;
};
