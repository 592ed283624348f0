/** Coordinators from their start to their end. Their ports do nothing, and every replica answers. */
import { getMachine } from '../../actors/get.ts';
import { operationMachine } from '../../actors/operation.ts';
import { putMachine } from '../../actors/put.ts';
import { systemClock } from '../../src/adapters/system-clock.ts';
import { Deadline } from '../../src/core/base/deadline.ts';
import { keyOfText, nodeId, putId } from '../../src/core/base/ids.ts';
import { OK } from '../../src/core/datatypes/results.ts';
import { planWrite, startWrite } from '../../src/core/quorum/quorum.ts';
import { startRead } from '../../src/core/quorum/read-tally.ts';
import { decodeRecord, encodeRecord } from '../../src/core/record/record-bytes.ts';
import { RECORD_LIMITS } from '../../src/core/record/record.ts';
import { Nursery } from '../../src/node/requests/coordinator/nursery.ts';
import type { ActorHost } from '../../src/node/requests/coordinator/nursery.ts';
import { Stages } from '../../src/node/runtime/turns/stages.ts';
import { expect } from './case.ts';
import type { Case } from './case.ts';
import { VALUE, newRecord } from './cases.ts';

const [a, b, c] = [nodeId('a'), nodeId('b'), nodeId('c')];
const key = keyOfText('key');
const nothing = (): void => undefined;
/** No timer fires while a case runs. */
const [timeoutMs, patienceMs, lingerMs] = [3_600_000, 1_800_000, 1_800_000];
const put = {
  ...{ key, value: VALUE, contexts: [], putId: putId('00000000000000aa'), writtenAt: 1 },
  ...{ attempt: 1, mode: 'causal', strict: false, timeoutMs },
} as const;
const owners = [a, b, c].map((node) => ({ node, reachable: true }));
const bytes = encodeRecord(newRecord(), 'with-values');
/** Two objects, since a merge of one with itself does no work. */
const [record, sameRecord] = [decodeRecord(bytes), decodeRecord(bytes)];
const operation = {
  key,
  commands: [{ name: 'set', args: [VALUE] }],
  stopsAtError: true,
  timeoutMs,
};
const operated = { type: 'operated', results: [OK], node: b, degraded: false } as const;
const deadline = new Deadline(
  { nowMs: () => 0, stalls: () => 0, isCatchingUp: () => false },
  timeoutMs,
);

let successes = 0;
const ports = {
  mint: nothing,
  write: nothing,
  sync: nothing,
  keepHint: nothing,
  read: nothing,
  repair: nothing,
  submit: nothing,
  reply: (_: number, { type }: { readonly type: string }): void => {
    if (type !== 'failed') successes += 1;
  },
};

const startPut = (nursery: Nursery): number => {
  const request = nursery.nextRequest();
  const tally = startWrite(planWrite(owners, []), { w: 2, dw: 1, strict: false });
  const input = { request, self: a, put, ports, tally, timeoutMs, patienceMs, lingerMs };
  nursery.bear(request, { logic: putMachine, input, onCrash: nothing });
  return request;
};

const REQUESTS = {
  get: (nursery: Nursery): void => {
    const request = nursery.nextRequest();
    const tally = startRead([a, b, c], { r: 2, strict: false });
    const limits = RECORD_LIMITS;
    const input = { request, key, tally, ports, limits, timeoutMs, patienceMs, lingerMs };
    nursery.bear(request, { logic: getMachine, input, onCrash: nothing });
    nursery.deliver(request, { type: 'replica.answered', node: a, role: 'owner', record });
    nursery.deliver(request, {
      type: 'replica.answered',
      node: b,
      role: 'owner',
      record: sameRecord,
    });
  },
  put: (nursery: Nursery): void => {
    const request = startPut(nursery);
    nursery.deliver(request, { type: 'replica.minted', record: bytes, context: bytes });
    nursery.deliver(request, { type: 'replica.acked', node: b, durable: false });
    nursery.deliver(request, { type: 'replica.acked', node: a, durable: true });
    nursery.deliver(request, { type: 'replica.acked', node: c, durable: false });
  },
  operation: (nursery: Nursery): void => {
    const request = nursery.nextRequest();
    const route = { node: b, stamp: undefined };
    const input = { request, key, operation, route, deadline, timeoutMs, ports };
    nursery.bear(request, { logic: operationMachine, input, onCrash: nothing });
    nursery.deliver(request, { type: 'operation.answered', node: b, reply: operated });
  },
};

const HOST_NAMES: Readonly<Record<ActorHost, string>> = { light: 'compiled', stock: 'in XState' };

/** `waiting`: so many puts are under way all the time. */
const caseOf = (kind: keyof typeof REQUESTS, host: ActorHost, waiting = 0): Case => ({
  name: `coordinator: ${kind}, ${HOST_NAMES[host]}${waiting > 0 ? `, beside ${waiting} others` : ''}`,
  isInManual: waiting === 0,
  prepare: () => {
    const trace = { log: nothing };
    const stages = new Stages(systemClock, trace);
    const limits = { aliveMax: 100_000, firstRequest: 0 };
    const nursery = new Nursery({ self: a, clock: systemClock, trace, stages, host, ...limits });
    while (nursery.alive < waiting) startPut(nursery);
    const run = REQUESTS[kind];
    successes = 0;
    return {
      call: () => run(nursery),
      check: (calls) =>
        expect(successes === calls && nursery.alive === waiting, 'each one succeeds and ends'),
      close: () => nursery.stop(),
    };
  },
});

export const COORDINATOR_CASES: readonly Case[] = [
  ...(['get', 'put', 'operation'] as const).flatMap((kind) => [
    caseOf(kind, 'light'),
    caseOf(kind, 'stock'),
  ]),
  caseOf('put', 'light', 5000),
];
