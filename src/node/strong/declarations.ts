/**
 * Makes a prefix strong in a running cluster (RULES S1).
 *
 *   survey ──▶ proposed ──▶ survey, search ──all done, twice in a row──▶ declared
 *                              └──a value, a node out of reach, an overlap──▶ withdrawn
 */
import { CoterieError } from '../../core/base/errors.ts';
import type { ErrorCode } from '../../core/base/errors.ts';
import { hexOf, showKey } from '../../core/base/ids.ts';
import type { Key, NodeId, StartId } from '../../core/base/ids.ts';
import type { MembershipEvent, StrongPrefix, UnissuedEvent } from '../../core/ring/members.ts';
import { nameOfSite } from '../../core/ring/sites.ts';
import { overlap } from '../../core/strong/prefixes.ts';
import type { NodeBasics } from '../capability/capability.ts';
import type { ClusterMap } from '../membership/cluster-map.ts';
import type { StrongKeys } from '../ring/strong-keys.ts';
import type { Calls } from './calls.ts';

export type DeclarationsDependencies = Pick<NodeBasics, 'self' | 'clock' | 'random' | 'trace'> & {
  readonly start: StartId;
  readonly map: Pick<ClusterMap, 'ring' | 'nextEvent' | 'isIssuing'>;
  readonly issue: (event: MembershipEvent, inForce?: () => void) => void;
  readonly strongKeys: StrongKeys;
  readonly calls: Calls;
};

/** `progress` is from 0 to 1. */
export type Declaring =
  { readonly state: 'checking'; readonly progress: number } | { readonly state: 'strong' };

type Attempt = StrongPrefix & {
  readonly id: string;
  isProposed: boolean;
  progress: number;
  /** Surveys in a row that found another history somewhere. */
  disagreements: number;
  refusal?: { readonly error: CoterieError; readonly atMs: number };
};

const POLL_MS = 100;
const DISAGREEMENTS_MAX = 100;
/** A refusal that nobody has asked for by then is not that of the next command, ms. */
const REFUSAL_MS = 5000;

export class Declarations {
  readonly #dependencies: DeclarationsDependencies;
  readonly #attempts = new Map<Key, Attempt>();
  #isWithdrawing = false;

  constructor(dependencies: DeclarationsDependencies) {
    this.#dependencies = dependencies;
  }

  /** Begins, or says how far it has come. Throws CoterieError with the reason of a refusal. */
  add({ prefix, home }: StrongPrefix): Declaring {
    const { clock, random, strongKeys } = this.#dependencies;
    const known = strongKeys.prefixes.declared.find((each) => overlap(each.prefix, prefix));
    if (known?.prefix === prefix && known.home === home) return { state: 'strong' };
    if (known !== undefined) {
      const where = known.home === home ? '' : ` in the site ${nameOfSite(known.home)}`;
      const reason = `${showKey(known.prefix)} is strong already${where}, and prefixes cannot overlap`;
      throw refusalOf(prefix, 'BAD_ARGUMENT', reason);
    }
    const { refusal, progress } = this.#attempts.get(prefix) ?? {};
    if (progress !== undefined && refusal === undefined) return { state: 'checking', progress };
    this.#attempts.delete(prefix);
    if (refusal && clock.monotonicMs() - refusal.atMs < REFUSAL_MS) throw refusal.error;
    const id = hexOf(random.bytes(8));
    const attempt = { prefix, home, id, isProposed: false, progress: 0, disagreements: 0 };
    this.#attempts.set(prefix, attempt);
    this.#survey(attempt, () => {
      attempt.isProposed = true;
      this.#issue({ type: 'strong-propose', id, prefix, home }, () => this.#search(attempt));
    });
    return { state: 'checking', progress: 0 };
  }

  /** Withdraws a proposal whose issuer has restarted or gone, once nobody can know it as declared. */
  withdrawOrphans(): void {
    const { self, start, calls, map, strongKeys } = this.#dependencies;
    const { ring } = map;
    const isFirst = ring.members()[0]?.id === self;
    const orphan = strongKeys.prefixes.open.find(({ issuer, life }) =>
      issuer === self ? life !== start : isFirst && ring.isRemoved(issuer),
    );
    if (orphan === undefined || this.#isWithdrawing || map.isIssuing('strong-withdraw')) return;
    this.#isWithdrawing = true;
    calls.survey((survey) => {
      this.#isWithdrawing = false;
      const isOpen = strongKeys.prefixes.open.includes(orphan);
      if (isOpen && !('reason' in survey)) this.#issue({ type: 'strong-withdraw', id: orphan.id });
    });
  }

  #survey(attempt: Attempt, then: (nodes: readonly NodeId[]) => void): void {
    const { calls, clock, strongKeys } = this.#dependencies;
    calls.survey((survey) => {
      if ('reason' in survey) {
        if (survey.isPassing && ++attempt.disagreements < DISAGREEMENTS_MAX) {
          clock.setTimeout(() => this.#survey(attempt, then), POLL_MS);
        } else this.#refuse(attempt, 'NOT_READY', survey.reason);
        return;
      }
      attempt.disagreements = 0;
      const { declared, open } = strongKeys.prefixes;
      const rival = [...declared, ...open.filter(({ id }) => id !== attempt.id)].find((each) =>
        overlap(each.prefix, attempt.prefix),
      );
      if (rival === undefined) return then([...survey.keys()]);
      this.#refuse(attempt, 'NOT_READY', `${showKey(rival.prefix)} is being made strong as well`);
    });
  }

  #search(attempt: Attempt): void {
    const { calls, clock, trace } = this.#dependencies;
    const { id, prefix, home } = attempt;
    this.#survey(attempt, (nodes) =>
      calls.askAll(nodes, { type: 'search', proposal: id }, (answers) => {
        let progress = 1;
        for (const [node, answer] of answers) {
          if (answer.type !== 'search')
            return this.#refuse(attempt, 'NOT_READY', `${node} cannot be reached`);
          if (answer.hasFound) {
            const reason = `${node} holds a value there: delete the keys, or take another prefix`;
            return this.#refuse(attempt, 'CONDITION_NOT_MET', reason);
          }
          progress = Math.min(progress, answer.progress);
        }
        const isConfirmed = attempt.progress === 1 && progress === 1;
        attempt.progress = progress;
        if (!isConfirmed) return void clock.setTimeout(() => this.#search(attempt), POLL_MS);
        trace.log('info', 'strong.declared', { key: prefix, site: home });
        this.#issue({ type: 'strong-declare', id, prefix, home }, () =>
          this.#attempts.delete(prefix),
        );
      }),
    );
  }

  #refuse(attempt: Attempt, code: ErrorCode, reason: string): void {
    const tell = (): void => {
      const error = refusalOf(attempt.prefix, code, reason);
      attempt.refusal = { error, atMs: this.#dependencies.clock.monotonicMs() };
    };
    if (attempt.isProposed) this.#issue({ type: 'strong-withdraw', id: attempt.id }, tell);
    else tell();
  }

  #issue(change: UnissuedEvent, inForce?: () => void): void {
    const { issue, map } = this.#dependencies;
    issue(map.nextEvent(change), inForce);
  }
}

const refusalOf = (prefix: Key, code: ErrorCode, reason: string): CoterieError =>
  new CoterieError(code, `${showKey(prefix)} cannot be made strong: ${reason}`, {
    retryable: false,
  });
