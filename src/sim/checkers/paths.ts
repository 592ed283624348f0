/**
 * Counts the rare paths that a run took, as seen from outside: by frames, commits, answers and
 * faults. A new path needs a name here and one line that counts it.
 */
import type { PutId } from '../../core/base/ids.ts';
import { LOG_TABLE } from '../../ports/storage.ts';
import { decodePeerFrame } from '../../wire/peer-codec.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';
import { FAULT_NAMES } from '../world/faults.ts';
import type { SimEvent } from '../world/events.ts';
import type { World } from '../world/world.ts';
import { SEGMENT_PATHS, segmentPathOf } from './segments.ts';

/** A large enough batch must visit each, or the simulator no longer tests it. */
export const PATHS = [
  'applied',
  'unknown',
  'refused',
  'retried',
  'hedged',
  'put again',
  'siblings read',
  'degraded read',
  'update on a degraded read',
  'last-write-wins put',
  'put in a batch',
  'strict put refused',
  'overload answered',
  'storage refused',
  'request while a commit waits for space',
  'retry recognised',
  'forwarded',
  'fallback asked',
  'sync asked',
  'read repair',
  'write of what is held',
  'hint made',
  'hint refused',
  'hint delivered',
  'handoff',
  'record forgotten by a stand-in',
  'buffered changes lost',
  'unsynced commit lost',
  'record at its limits',
  'frame lost',
  'frame doubled',
  'old retry',
  'clock refused',
  'sibling cap',
  'delete forgotten',
  'gone node returned',
  'condition met',
  'condition not met',
  'expired value read',
  'expired value forgotten',
  'expired key removed',
  'cached key evicted',
  'full cache refused',
  'cache refused for its disk',
  'scan',
  'scan of many pages',
  'row put',
  'row deleted',
  'range',
  'further page of a range',
  'operation applied',
  'operation unknown',
  'operation refused',
  'operation on a degraded read',
  'change of a copy that missed a renewal',
  'delete retried late',
  'typed siblings merged',
  'typed key only read',
  ...SEGMENT_PATHS,
  'stamped SET',
  "client's set repeated",
  'command of the table',
  'transaction applied',
  'watched transaction applied',
  'watched transaction nil',
  'watched transaction crossslot',
  'watch forgotten',
  'large reply refused',
  'keys taken back',
  'actors resumed',
  'strong read',
  'strong write',
  'strong unmet',
  'strong increment',
  'strong unknown',
  'strong refused',
  'proposer preempted',
  'page of strong rows',
  'strong rows copied',
  'strong row reaped',
  'prefix made strong',
  'strong keys recovered',
  'record written to its place',
  'log trimmed',
  'log replayed',
  'leaf compared in spans',
  'page streamed',
  'stream of many pages',
  'stream resumed',
  'leaves compared',
  'missed writes reported',
  'safe after a return',
  'records offered',
  'change watched',
  'watch reset',
  'token renewed',
  'message delivered',
  'message promised under faults',
  'write relayed',
  'other site asked',
  'caught up with another site',
] as const;

export type Path = (typeof PATHS)[number];

export class Paths {
  /** Hears of each visit as it happens. */
  visited: ((name: string) => void) | undefined;
  readonly counts = new Map<string, number>();
  readonly #appliedPuts = new Set<PutId>();
  readonly #mortalPuts = new Set<PutId>();

  constructor(world: World) {
    for (const name of [...PATHS, ...FAULT_NAMES]) this.counts.set(name, 0);
    world.observe((event) => this.#hear(event));
  }

  add(name: string, by = 1): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + by);
    if (by > 0) this.visited?.(name);
  }

  #hear(event: SimEvent): void {
    switch (event.type) {
      case 'frame':
        if (event.fate !== 'sent') this.add(event.fate === 'lost' ? 'frame lost' : 'frame doubled');
        for (const message of decodePeerFrame(event.frame)) this.#hearMessage(message);
        return;
      case 'written':
        for (const { table, type } of event.ops) {
          if (table === 'records') this.add('record written to its place');
          if (table === LOG_TABLE && type === 'remove') this.add('log trimmed');
        }
        return;
      case 'started':
        if (event.host.disk.platter.range(LOG_TABLE, { limit: 1 }).length > 0) {
          this.add('log replayed');
        }
        return;
      case 'committed':
        for (const { table, type } of event.ops) {
          if (table === 'hints') {
            this.add(type === 'put' ? 'hint made' : 'hint delivered');
          } else if (table === 'records' && type === 'remove') {
            this.add('record forgotten by a stand-in');
          }
        }
        return;
      case 'asked':
        if (event.host.disk.waitsForSpace) this.add('request while a commit waits for space');
        if (event.request.type !== 'put') return;
        if (event.request.mode === 'last-write-wins') this.add('last-write-wins put');
        if (event.request.expiresAt !== undefined) this.#mortalPuts.add(event.request.putId);
        return;
      case 'answered':
        this.#hearAnswer(event);
        return;
      case 'died':
        if (event.buffered > 0) this.add('buffered changes lost');
        if (event.unsynced > 0) this.add('unsynced commit lost');
        return;
      case 'said':
        if (event.text.includes(' warn hint.refused')) this.add('hint refused');
        if (event.text.includes(' info stream.started ')) this.add('stream resumed');
        if (event.text.includes(' node.writers.resumed ')) this.add('actors resumed');
        if (event.text.includes(' delete.forgotten ')) this.#hearForgotten(event.text);
        return;
      default:
        return;
    }
  }

  #hearMessage(message: PeerMessage): void {
    const ofSegments = segmentPathOf(message);
    if (ofSegments !== false) this.add(ofSegments);
    switch (message.type) {
      case 'operate':
        if (message.stamp !== undefined) this.add('stamped SET');
        return;
      case 'phase':
        if (message.phase === 'resuming') this.add('keys taken back');
        return;
      case 'write':
        if (message.hintFor !== undefined) this.add('fallback asked');
        // Nobody awaits the ack of a repair, so it has no request number.
        if (message.request === 0) this.add('read repair');
        if (message.over !== undefined) this.add('write of what is held');
        return;
      case 'sync':
        return this.add('sync asked');
      case 'forward':
        return this.add('forwarded');
      case 'deliver':
        return this.add('handoff');
      case 'page':
        if (message.next !== undefined) this.add('stream of many pages');
        return this.add('page streamed');
      case 'span':
        return this.add('leaf compared in spans');
      case 'compared':
        if (message.leaves !== undefined) this.add('leaves compared');
        return;
      case 'catch-up.ask':
        if (message.hasMissedWrites) this.add('missed writes reported');
        return;
      case 'offer':
        return this.add('records offered');
      case 'relay':
        return this.add('write relayed');
      case 'site.read':
      case 'site.write':
        return this.add('other site asked');
      case 'pulled':
        return this.add('caught up with another site');
      case 'strong.objected':
        if (message.objection === 'preempted') this.add('proposer preempted');
        return;
      case 'strong.called':
        if (message.answer.type !== 'page') return;
        this.add('page of strong rows');
        return this.add('strong rows copied', message.answer.rows.length);
      case 'strong.reap':
        return this.add('strong row reaped');
      case 'refused':
        if (message.code === 'OVERLOADED') this.add('hint refused');
        if (message.code === 'INSUFFICIENT_STORAGE') this.add('storage refused');
        return;
      default:
        return;
    }
  }

  #hearForgotten(text: string): void {
    const isMortal = [...this.#mortalPuts].some((put) => text.includes(put));
    this.add(isMortal ? 'expired value forgotten' : 'delete forgotten');
  }

  #hearAnswer({ request, reply }: Extract<SimEvent, { type: 'answered' }>): void {
    if (reply.type === 'applied' && request.type === 'put') {
      if (this.#appliedPuts.has(request.putId)) this.add('retry recognised');
      this.#appliedPuts.add(request.putId);
      if (request.onlyIf !== undefined) this.add('condition met');
    }
    if (reply.type === 'value' && reply.degraded === true && request.type === 'get') {
      this.add(request.degraded === 'no-owner' ? 'update on a degraded read' : 'degraded read');
    }
    if (reply.type !== 'failed') return;
    switch (reply.code) {
      case 'OVERLOADED':
        return this.add('overload answered');
      case 'INSUFFICIENT_STORAGE':
        return this.add('storage refused');
      case 'RETRY_TOO_OLD':
        return this.add('old retry');
      case 'BAD_TIMESTAMP':
        return this.add('clock refused');
      case 'CONDITION_NOT_MET':
        return this.add('condition not met');
      case 'TOO_MANY_SIBLINGS':
        return this.add('sibling cap');
      case 'QUORUM_NOT_MET':
        if (request.type === 'put' && request.strict && reply.details['outcome'] === 'refused') {
          this.add('strict put refused');
        }
        return;
      default:
        return;
    }
  }
}
