/** Compares the copies of keys on their owners, in all sites, without reads that would repair them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';

type Explained = {
  readonly node: string;
  readonly hash: string;
  readonly preference: readonly { readonly node: string; readonly role: string }[];
};

const AT_ONCE = 8;
const PAUSE_MS = 100;

/**
 * Waits until the owners of each key, among the nodes at `urls`, have held the same of it. Returns
 * how many keys differed when first compared. Throws after `timeoutMs`.
 */
export const untilCopiesAgree = async (
  urls: readonly string[],
  keys: readonly string[],
  timeoutMs: number,
): Promise<number> => {
  const deadlineMs = performance.now() + timeoutMs;
  const clients = urls.map((url) => connect(url, { addresses: 'given', timeoutMs: 30_000 }));
  const waiting = keys.values();
  const differed = new Set<string>();
  const compareInTurn = async (): Promise<void> => {
    for (const key of waiting) {
      for (;;) {
        const copies = await copiesOf(clients, key);
        if (new Set(copies.map(({ hash }) => hash)).size === 1) break;
        differed.add(key);
        if (performance.now() > deadlineMs) {
          const found = copies.map(({ node, hash }) => `${node} ${hash}`).join(', ');
          throw new Error(`the copies of ${key} still differ: ${found}`);
        }
        await sleep(PAUSE_MS);
      }
    }
  };
  try {
    await Promise.all(Array.from({ length: AT_ONCE }, compareInTurn));
    return differed.size;
  } finally {
    await Promise.all(clients.map((client) => client.close('now')));
  }
};

const copiesOf = async (clients: readonly Client[], key: string): Promise<readonly Explained[]> => {
  const all = await Promise.all(clients.map((client) => client.admin('key.explain', { key })));
  return (all as Explained[]).filter(({ node, preference }) =>
    preference.some((entry) => entry.node === node && entry.role === 'owner'),
  );
};
