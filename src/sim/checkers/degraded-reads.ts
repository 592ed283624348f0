/** Judges the answers to gets by the frames that reached their coordinator (RULES A13). */
import { showKey } from '../../core/base/ids.ts';
import type { NodeId } from '../../core/base/ids.ts';
import type { Node } from '../../node/node.ts';
import type { GetRequest, HandledReply } from '../../wire/client-messages.ts';
import { decodePeerFrame } from '../../wire/peer-codec.ts';
import type { SimEvent } from '../world/events.ts';
import { demand } from '../runtime/invariants.ts';
import type { Host } from '../world/world.ts';

type OpenGet = {
  readonly request: GetRequest;
  readonly askedMs: number;
  /**
   * Its R: the cluster's, unless the key has fewer owners (C2). A get may wait before its read
   * begins, so this follows the fewest owners that the coordinator has seen since the get arrived.
   */
  r: number;
  /** Nodes that have answered as owners since, to this get or any other of its coordinator. */
  readonly owners: Set<NodeId>;
};

export class DegradedReads {
  readonly #defaultR: number;
  /** By coordinator, the gets that may degrade and have no answer yet. */
  readonly #open = new Map<NodeId, OpenGet[]>();
  readonly #followed = new WeakSet<Node>();

  constructor(defaultR: number) {
    this.#defaultR = defaultR;
  }

  /** Throws InvariantBroken. */
  hear(event: SimEvent, nowMs: number): void {
    if (event.type === 'asked' && event.request.type === 'get' && mayDegrade(event.request)) {
      const { host, request } = event;
      const all = host.node?.ringView.ownersOf(request.key) ?? [];
      const owners = new Set(all.filter((node) => node === host.id));
      const get = { request, askedMs: nowMs, r: Math.min(this.#defaultR, all.length), owners };
      this.#open.set(host.id, [...(this.#open.get(host.id) ?? []), get]);
      this.#followRing(host);
    } else if (event.type === 'frame') {
      const gets = this.#open.get(event.to) ?? [];
      if (gets.length === 0 || !hasOwnerAnswer(event.frame)) return;
      for (const { owners } of gets) owners.add(event.from);
    } else if (event.type === 'started') {
      this.#open.delete(event.host.id);
    } else if (event.type === 'answered' && event.request.type === 'get') {
      this.#answered(event.host, event.request, event.reply, nowMs);
    }
  }

  #followRing({ id, node }: Host): void {
    if (node === undefined || this.#followed.has(node)) return;
    this.#followed.add(node);
    const ringChanged = (): void => {
      for (const get of this.#open.get(id) ?? [])
        get.r = Math.min(get.r, node.ringView.ownersOf(get.request.key).length);
    };
    node.extend({ on: { ringChanged } });
  }

  #answered(host: Host, request: GetRequest, reply: HandledReply, nowMs: number): void {
    const key = showKey(request.key);
    const isDegraded = reply.type === 'value' && reply.degraded === true;
    const gets = this.#open.get(host.id) ?? [];
    const get = gets.find((each) => each.request === request);
    if (get === undefined) {
      const unasked = (): string => `${host.id} degraded a get that forbids it`;
      return demand(!isDegraded, 'degraded reads say so', key, unasked);
    }
    gets.splice(gets.indexOf(get), 1);
    const { r, owners, askedMs } = get;
    // It may have become an owner while it was reading.
    if (host.node?.ringView.ownersOf(request.key).includes(host.id) === true) owners.add(host.id);
    demand(
      reply.type !== 'value' || isDegraded || owners.size >= r,
      'degraded reads say so',
      key,
      () =>
        `${host.id} heard only the owners [${[...owners].join()}] of r=${r}, and did not say so`,
    );
    if (reply.type !== 'failed' || request.degraded !== 'no-owner') return;
    const { answered } = reply.details;
    // Half of the time, since the node's clock may run fast.
    const isEarly = nowMs - askedMs < request.timeoutMs / 2;
    demand(
      !isEarly || !Array.isArray(answered) || answered.length === 0,
      'merging updates can read',
      key,
      () => `${host.id} gave up although ${String(answered)} answered: ${reply.message}`,
    );
  }
}

const mayDegrade = ({ degraded, strict, r, scope }: GetRequest): boolean =>
  degraded !== undefined && !strict && r === undefined && scope !== 'all';

const hasOwnerAnswer = (frame: Uint8Array): boolean =>
  decodePeerFrame(frame).some((message) => message.type === 'answer' && message.role === 'owner');
