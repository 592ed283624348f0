/**
 * Charges the holder of a signed token for work that no coordinator at this node sees (RULES A23).
 * A write, or any request for a strong key, works on the whole record, however small its answer is.
 */
import { Deadline } from '../../../core/base/deadline.ts';
import type { Charge, DeadlineClock } from '../../../core/base/deadline.ts';
import type { Key } from '../../../core/base/ids.ts';
import { ENTRY_STEPS } from '../../../core/base/slices.ts';
import { countOfItems, isList } from '../../../core/datatypes/listing.ts';
import { isReadOnly } from '../../../core/datatypes/operation.ts';
import { valueBytesIn } from '../../../core/record/record-bytes.ts';
import { EMPTY_RECORD, hasTyped } from '../../../core/record/record.ts';
import type { RecordOfKey } from '../../../core/record/record.ts';
import type { HandledRequest, ServerReply } from '../../../wire/client-messages.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { Router } from '../../requests/coordinator/router.ts';
import {
  ROW_STEPS,
  TYPED_BYTE_STEPS,
  stepsOfRecord,
} from '../../requests/coordinator/work-estimates.ts';
import type { Replica } from '../../requests/replica/replica.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';

type Dependencies = Pick<NodeBasics, 'config' | 'state'> & {
  readonly ring: RingView;
  readonly replica: Pick<Replica, 'read'>;
  readonly router: Pick<Router, 'get'>;
  readonly stalls: DeadlineClock;
  readonly isStrong: (key: Key) => boolean;
};

export type ChargeAnswer = (request: HandledRequest, reply: ServerReply, charge: Charge) => void;

/** Returns a function that charges for an answer, possibly after an asynchronous read. */
export const answerCharges =
  (dependencies: Dependencies): ChargeAnswer =>
  (whole, reply, charge) => {
    const request =
      reply.type === 'part' && 'requests' in whole ? whole.requests[reply.index]! : whole;
    const results = reply.type === 'operated' ? reply.results : [];
    // A publisher pays for finding each subscriber, who pays for being sent the message.
    if (request.type === 'publish') return charge(Number(results[0] ?? 0) * ENTRY_STEPS);
    if (request.type === 'operate') {
      // Each argument may be an entry that all owners write.
      for (const { args } of request.commands) charge(args.length * ROW_STEPS);
      for (const list of results.filter(isList)) charge(countOfItems(list) * ENTRY_STEPS);
    } else if (request.type !== 'get' && request.type !== 'put') return;
    const isStrong = dependencies.isStrong(request.key);
    const isRead = request.type === 'operate' ? isReadOnly(request) : request.type === 'get';
    if (isRead && !isStrong) return;
    readOneCopy(dependencies, request.key, (record) => {
      const decodedBytes = isStrong && hasTyped(record) ? valueBytesIn(record) : 0;
      charge(stepsOfRecord(record) + decodedBytes * TYPED_BYTE_STEPS);
    });
  };

/** Calls `hear` with one replica's record of `key`, or never if none can be read. */
const readOneCopy = (
  { config, replica, ring, router, stalls, state }: Dependencies,
  key: Key,
  hear: (record: RecordOfKey) => void,
): void => {
  if (state() !== 'serving') return;
  if (ring.isOwner(ring.placeOf(key).partition)) return hear(replica.read(key) ?? EMPTY_RECORD);
  const get = { key, r: 1, strict: false, isPartial: true };
  router.get(get, new Deadline(stalls, config.requestTimeoutMs), (read) => {
    if (read.type === 'value') hear(read.record);
  });
};
