/**
 * How two nodes greet each other. Without a cluster secret each says hello; with one, each side
 * also proves that it knows the secret before the other takes any message from it:
 *
 *     dialler A                                 acceptor B
 *       │ hello (A, nonce a) ───────────────────▶ │
 *       │ ◀───── hello (B, nonce b, proof of B) ─ │   HMAC-SHA-256 of 'acceptor', both hellos
 *       │ proof of A ───────────────────────────▶ │   HMAC-SHA-256 of 'dialler', both hellos
 *
 * A proof covers the role, and both sides' ids, starts, clusters and nonces, so that it cannot be
 * replayed, reflected or used with another node. While a cluster changes its secret node by node it
 * has two: the first one proves, either is accepted.
 */
import { ByteWriter } from '../../../core/base/byte-writer.ts';
import { isNodeId } from '../../../core/base/ids.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import { isBytes } from '../../../core/base/realms.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { Connection } from '../../../ports/links.ts';
import type { Random } from '../../../ports/random.ts';
import type { Hello, PeerMessage } from '../../../wire/peer-messages.ts';

/** What another node must show to be taken for one of the same cluster. */
export type PeerTrust = {
  /** The first one proves, each is accepted. Without any, every hello is believed. */
  readonly secrets: () => readonly Uint8Array[];
  /** `required`: the other side must show a certificate that bears its node id. */
  readonly certificates: 'required' | 'not-asked';
};

export const TRUSTING: PeerTrust = { secrets: () => [], certificates: 'not-asked' };

export type GreetingParts = {
  readonly role: 'dialler' | 'acceptor';
  readonly own: Hello;
  readonly secrets: readonly Uint8Array[];
  readonly digest: Digest;
  readonly random: Random;
};

export type GreetingStep =
  | { readonly type: 'say'; readonly message: PeerMessage }
  /** The other side is who it says; `say` is the last message it waits for. */
  | { readonly type: 'met'; readonly hello: Hello; readonly say: PeerMessage | undefined }
  /** Its proof failed. The reason is for our log, never for the other side. */
  | { readonly type: 'unproved'; readonly reason: string }
  | { readonly type: 'malformed' };

const NONCE_BYTES = 16;
const WRONG_PROOF = 'authentication failed: it probably has a different cluster secret';

export class Greeting {
  readonly #parts: GreetingParts;
  readonly #own: Hello;
  #theirs: Hello | undefined;

  constructor(parts: GreetingParts) {
    const { own, secrets, random } = parts;
    this.#parts = parts;
    this.#own = secrets.length === 0 ? own : { ...own, nonce: random.bytes(NONCE_BYTES) };
  }

  /** The first message of a dialler. */
  get opening(): PeerMessage {
    return this.#own;
  }

  /** Takes the next message of the other side, until it is met or turned away. */
  take(message: PeerMessage): GreetingStep {
    const { role, secrets } = this.#parts;
    if (message.type === 'proof' && role === 'acceptor' && this.#theirs !== undefined) {
      const hello = this.#theirs;
      if (this.#proves('dialler', message.proof)) return { type: 'met', hello, say: undefined };
      return { type: 'unproved', reason: WRONG_PROOF };
    }
    if (message.type !== 'hello' || this.#theirs !== undefined || !isHello(message)) {
      return { type: 'malformed' };
    }
    this.#theirs = message;
    if (secrets.length === 0) {
      return { type: 'met', hello: message, say: role === 'acceptor' ? this.#own : undefined };
    }
    if (message.nonce?.length !== NONCE_BYTES)
      return { type: 'unproved', reason: 'authentication failed: its handshake has no nonce' };
    if (role === 'acceptor') {
      return {
        type: 'say',
        message: { ...this.#own, proof: this.#proof('acceptor', secrets[0]!) },
      };
    }
    if (!this.#proves('acceptor', message.proof)) {
      return { type: 'unproved', reason: WRONG_PROOF };
    }
    const proof = this.#proof('dialler', secrets[0]!);
    return { type: 'met', hello: message, say: { type: 'proof', proof } };
  }

  #proves(role: GreetingParts['role'], proof: unknown): boolean {
    if (!isBytes(proof)) return false;
    // Tries every secret, so that the time does not tell which one fits.
    const { secrets, digest } = this.#parts;
    const fits = secrets.map((secret) => digest.isEqual(this.#proof(role, secret), proof));
    return fits.includes(true);
  }

  #proof(role: GreetingParts['role'], secret: Uint8Array): Uint8Array {
    const [dialler, acceptor] =
      this.#parts.role === 'dialler' ? [this.#own, this.#theirs!] : [this.#theirs!, this.#own];
    const text = new ByteWriter();
    text.text(`coterie peer proof: ${role}`);
    for (const { protocol, cluster, node, start, nonce } of [dialler, acceptor]) {
      text.varint(protocol);
      for (const each of [cluster, node, start]) text.text(each);
      text.raw(nonce!);
    }
    return this.#parts.digest.keyed(secret, text.take());
  }
}

/** Why the certificate of `connection` does not prove that `node` is at its other end, if so. */
export const certificateFault = (
  { names, distrust }: Connection,
  node: NodeId,
): string | undefined => {
  if (distrust !== undefined) return `its certificate is not trusted: ${distrust}`;
  if (names === undefined) return 'it presented no certificate';
  return names.includes(node) ? undefined : `its certificate does not name the node id ${node}`;
};

/** Checks the fields, which come from a stranger. */
const isHello = ({ protocol, cluster, node, start, nonce }: Hello): boolean =>
  Number.isSafeInteger(protocol) &&
  protocol >= 0 &&
  typeof cluster === 'string' &&
  isNodeId(node) &&
  typeof start === 'string' &&
  (nonce === undefined || isBytes(nonce));
