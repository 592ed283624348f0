/** The security files of a running node: what is doubtful about them, and reading them again. */
import { systemClock } from '../adapters/system-clock.ts';
import type { WsLinks } from '../adapters/ws-links.ts';
import type { NodeId } from '../core/base/ids.ts';
import type { Node } from '../node/node.ts';
import type { Trace } from '../ports/trace.ts';
import type { RedisListener } from './redis.ts';
import { chromiumNote, reloadNote } from './security-notes.ts';
import type { StartPlan } from './start-plan.ts';
import type { Notes } from '../node/runtime/telemetry/notes.ts';

export class NodeSecurity {
  readonly #id: NodeId;
  readonly #plan: Pick<StartPlan, 'options' | 'credentials'>;
  readonly #links: WsLinks;
  readonly #trace: Trace;
  #failedReload: string | false = false;

  constructor(id: NodeId, plan: StartPlan, links: WsLinks, trace: Trace) {
    this.#id = id;
    this.#plan = plan;
    this.#links = links;
    this.#trace = trace;
  }

  /** Why others would refuse this node's certificate now, if so. */
  readonly certificateFault = (): string | undefined => {
    const { options, credentials } = this.#plan;
    const advertise = options.advertise ?? this.#links.address();
    return credentials.certificateFault(systemClock.wallMs(), advertise);
  };

  /** For the status. */
  readonly notes = (): Notes => ({
    'reload-failed': this.#failedReload,
    'pages-blocked': this.#chromiumNote(),
  });

  /** Logs what is doubtful or invalid in the files. */
  warn(): void {
    const trace = this.#trace;
    for (const why of this.#plan.credentials.doubts())
      trace.log('warn', 'node.ambiguous-setting', { why });
    const fault = this.certificateFault();
    if (fault !== undefined) trace.log('warn', 'certificate.invalid', { why: fault });
    const note = this.#chromiumNote();
    if (note !== false) trace.log('warn', 'security.pages-blocked', { why: note });
  }

  /** Throws RangeError, and changes nothing, if a file is invalid. */
  reload(node: Node, redis: RedisListener | undefined): void {
    const { credentials } = this.#plan;
    try {
      credentials.reload();
      const renewed = credentials.tls();
      if (renewed !== undefined) this.#links.renewTls(renewed);
    } catch (error) {
      this.#failedReload = reloadNote(this.#id, error as Error);
      this.#trace.log('error', 'security.unchanged', { why: (error as Error).message });
      throw error;
    }
    this.#failedReload = false;
    this.#links.checkOrigins();
    node.clientPort.checkTokens();
    redis?.reload(credentials.tls());
    this.#trace.log('info', 'security.reloaded');
    this.warn();
  }

  #chromiumNote(): string | false {
    return chromiumNote(this.#id, this.#plan.options, this.#plan.credentials);
  }
}
