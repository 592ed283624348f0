/**
 * Where a reply of Redis tells more than a result does: RESP3 has doubles and nests pairs, and RESP2
 * has a null of its own for an array.
 */
import { byteString } from '../../core/base/ids.ts';
import { isBytes } from '../../core/base/realms.ts';
import { optionOf } from '../../core/datatypes/commands/spec.ts';
import type { Args } from '../../core/datatypes/commands/spec.ts';
import { Listing, countOfItems, eachItemOf, isList } from '../../core/datatypes/listing.ts';
import type { ListResult } from '../../core/datatypes/listing.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { RespLine, sizeOf } from '../resp/reply-writer.ts';
import type { Protocol } from '../resp/reply-writer.ts';
import { arrayOf } from './plan.ts';

/** `args` follow the key. */
type Shape = (result: Result, args: Args, protocol: Protocol) => Result;

const NULL_ARRAY = new RespLine('*-1');

/** `list` in another shape, which each item takes only as it is written. */
const reshaped = (list: ListResult, count: number, each: () => Iterable<Result>): Listing => {
  const bytes = sizeOf(list);
  return new Listing({ type: 'array', count, bytes, heldBytes: bytes, each });
};

/** Turns all the bytes in `result` into doubles. */
const doubles = (result: Result): Result => {
  if (isBytes(result)) return new RespLine(`,${byteString(result)}`);
  if (!isList(result)) return result;
  return reshaped(result, countOfItems(result), function* () {
    for (const item of eachItemOf(result)) yield doubles(item);
  });
};

const pairs = (result: Result, second: (item: Result) => Result): Result => {
  if (!isList(result)) return result;
  return reshaped(result, countOfItems(result) / 2, function* () {
    let first: Result | undefined;
    for (const item of eachItemOf(result)) {
      if (first !== undefined) yield arrayOf([first, second(item)]);
      first = first === undefined ? item : undefined;
    }
  });
};

const scores: Shape = (result, _, protocol) => (protocol === 3 ? doubles(result) : result);

/** No bound or count is spelled like one of these options. */
const pairsWith =
  (option: string, second: (item: Result) => Result): Shape =>
  (result, args, protocol) =>
    protocol === 3 && args.some((arg) => optionOf(arg) === option) ? pairs(result, second) : result;

const scoredMembers = pairsWith('withscores', doubles);

const poppedMembers: Shape = (result, [count], protocol) => {
  if (protocol === 2) return result;
  const all = pairs(result, doubles);
  return count === undefined && isList(all) ? (all.items[0] ?? all) : all;
};

const poppedElements: Shape = (result, [count], protocol) =>
  protocol === 2 && count !== undefined ? (result ?? NULL_ARRAY) : result;

const rank: Shape = (result, [, withScore], protocol) => {
  if (withScore === undefined) return result;
  return protocol === 3 ? doubles(result) : (result ?? NULL_ARRAY);
};

export const REPLY_SHAPES: Readonly<Record<string, Shape>> = {
  zadd: scores,
  zincrby: scores,
  zscore: scores,
  zmscore: scores,
  zrank: rank,
  zrevrank: rank,
  zrange: scoredMembers,
  zrevrange: scoredMembers,
  zrangebyscore: scoredMembers,
  zrevrangebyscore: scoredMembers,
  zrandmember: scoredMembers,
  zpopmin: poppedMembers,
  zpopmax: poppedMembers,
  hrandfield: pairsWith('withvalues', (value) => value),
  lpop: poppedElements,
  rpop: poppedElements,
};
