/**
 * Makes differing records equal (paper § 4.7): fetches the peer's and makes them durable here, then
 * sends ours wherever the peer still lacks something.
 *
 * A node whose disk is full walks on past what it has no room for, to find the deletes that it has
 * missed (RULES A14). It fetches only keys that it holds, and sends nothing, since the peer may be
 * full as well and would never answer.
 */
import type { ExchangeEvent } from '../../../../actors/exchange.ts';
import { carriedOf } from '../../../core/load/admission.ts';
import { stepDone } from '../../../core/merkle/exchange.ts';
import type { Walk } from '../../../core/merkle/exchange.ts';
import type { Key } from '../../../core/base/ids.ts';
import { decodeRecord } from '../../../core/record/record-bytes.ts';
import type { KeyedRecord, TreeAnswer } from '../../../wire/peer-messages.ts';
import type { DeskParts } from '../../requests/background/desk-parts.ts';
import type { ExchangeLog } from './exchange-log.ts';
import { forgetComplete, markPartial } from './exchange-walk.ts';
import type { Exchange, Numberless, RepairStep } from './exchange-walk.ts';
import { hashOfRecord } from '../../storage/rows/stored.ts';
import { recordsOf } from './tree-answers.ts';

export type ExchangeRepairsParts = DeskParts & {
  readonly ask: (exchange: Exchange, message: Numberless) => void;
  readonly isUnderWay: (exchange: Exchange) => boolean;
  readonly tellExchange: (event: ExchangeEvent) => void;
};

export class ExchangeRepairs {
  readonly #parts: ExchangeRepairsParts;
  readonly #log: ExchangeLog;

  constructor(parts: ExchangeRepairsParts, log: ExchangeLog) {
    this.#parts = parts;
    this.#log = log;
  }

  begin(exchange: Exchange, wanted: RepairStep): void {
    let step = wanted;
    if (this.#isDiskFull()) {
      markPartial(exchange);
      step = { ...step, differences: step.differences.filter(({ ours }) => ours !== undefined) };
    }
    exchange.walk = [...exchange.walk, step];
    const keys = step.differences.flatMap(({ key, theirs }) => (theirs === undefined ? [] : [key]));
    // The time the peer takes counts as rest of this node.
    this.#parts.admission.begin('anti-entropy');
    exchange.carried = { looked: step.differences.length, records: 0, bytes: 0 };
    if (keys.length === 0) this.#push(exchange, step, new Map());
    else this.#parts.ask(exchange, { type: 'fetch', keys });
  }

  /** Merges the peer's records. Throws RangeError on nonsense. */
  fetched(exchange: Exchange, answer: Extract<TreeAnswer, { type: 'fetched' }>): void {
    const { replica, store, digest } = this.#parts;
    const step = exchange.walk.at(-1);
    if (step?.type !== 'repair') return;
    const theirs = new Map(
      answer.entries.map(({ key, record }) => [
        key,
        hashOfRecord(digest, key, decodeRecord(record)),
      ]),
    );
    // The next exchange asks again for what this node cannot take now.
    if (replica.takeAll(answer)) this.#count(exchange, answer.entries, 'pulled');
    else if (this.#isDiskFull()) markPartial(exchange);
    else return this.#parts.tellExchange({ type: 'repair.refused' });
    const asked = step.differences.filter(({ theirs: hash }) => hash !== undefined);
    // At least one, so that the walk ends whatever the peer says.
    const looked = Math.max(1, answer.looked);
    if (asked.slice(0, looked).some(({ key }) => !theirs.has(key))) {
      // The peer has lost a record that it had listed, so its partition is not complete.
      forgetComplete(exchange, step.partition);
    }
    const cut = new Set(asked.slice(looked).map(({ key }) => key));
    const later = step.differences.filter(({ key }) => cut.has(key));
    const now = step.differences.filter(({ key }) => !cut.has(key));
    const rest: Walk = later.length === 0 ? [] : [{ ...step, differences: later }];
    const current = { ...step, differences: now };
    exchange.walk = [...stepDone(exchange.walk), ...rest, current];
    store.whenAllDurable(() => {
      if (this.#parts.isUnderWay(exchange)) this.#push(exchange, current, theirs);
    });
  }

  #push(exchange: Exchange, step: RepairStep, theirs: ReadonlyMap<Key, bigint>): void {
    const { digest, rounds } = this.#parts;
    if (exchange.isPartial || exchange.onlyTakes) {
      exchange.walk = stepDone(exchange.walk);
      return this.#parts.tellExchange({ type: 'repair.done' });
    }
    const keys = step.differences.map(({ key }) => key);
    const { entries, looked } = recordsOf(
      this.#parts,
      keys,
      (key, held) => hashOfRecord(digest, key, held) !== theirs.get(key),
    );
    const later = step.differences.slice(looked);
    const rest: Walk = later.length === 0 ? [] : [{ ...step, differences: later }];
    exchange.walk = [...stepDone(exchange.walk), ...rest];
    if (entries.length === 0) {
      this.#parts.tellExchange({ type: 'repair.done' });
      return;
    }
    this.#count(exchange, entries, 'pushed');
    this.#parts.ask(exchange, { type: 'deliver', round: rounds.current, entries });
  }

  #isDiskFull(): boolean {
    return this.#parts.store.refusal === 'INSUFFICIENT_STORAGE';
  }

  /** Adds these records to the work of the step under way, and to what operators are told. */
  #count(exchange: Exchange, entries: readonly KeyedRecord[], way: 'pulled' | 'pushed'): void {
    const { records, bytes } = carriedOf(entries);
    const { carried } = exchange;
    exchange.carried = {
      looked: carried.looked,
      records: carried.records + records,
      bytes: carried.bytes + bytes,
    };
    const tally = this.#log.of(exchange.peer);
    exchange[way] += records;
    tally[way] += records;
    tally[`${way}Bytes`] += bytes;
  }
}
