/** What the page may do to the cluster: make requests, and cause faults. */
import { signal } from '@preact/signals';
import type { Fault, Operation, ProcessState } from '../data/records.ts';
import { ask, askToWrite, memberIds, nodes, welcome } from './store.ts';

/** Why the last fault was refused. */
export const trouble = signal<string | undefined>(undefined);

export const serving = (): string => welcome.value?.node ?? '';

/** n4 after n1, n2, n3; a node that left keeps its number. */
export const nextId = (): string => {
  const known = [...memberIds.value, ...processes().map(({ id }) => id)];
  const numbers = known.map((id) => Number(/\d+$/.exec(id)?.[0] ?? 0));
  return `n${Math.max(0, ...numbers) + 1}`;
};

/** The answer to a request made from the page. */
export type Written = {
  readonly cause: string;
  readonly type: string;
  readonly code?: string;
  readonly message?: string;
  readonly context?: string;
  readonly siblings?: number;
  readonly values?: readonly string[];
};

/** Longer than the request may take, so that its failure is shown, too. */
const OPERATION_PATIENCE_MS = 10_000;

export const operate = (node: string, operation: Operation): Promise<Written> => {
  const send = operation.type === 'get' ? ask : askToWrite;
  return send<Written>(node, { type: 'operate', operation }, OPERATION_PATIENCE_MS);
};

/** `node`: for faults of processes the one that serves this page, for others the one to break. */
export const breakIt = async (node: string, fault: Fault): Promise<void> => {
  trouble.value = undefined;
  try {
    await ask(node, { type: 'fault', fault });
  } catch (error) {
    trouble.value = `${node}: ${(error as Error).message}`;
    throw error;
  }
};

export const processOf = (id: string): ProcessState['state'] | undefined =>
  processes().find((each) => each.id === id)?.state;

/** A node that was started by hand may take neither faults nor requests from the page. */
export const allowsFaults = (id: string): boolean =>
  nodes.value.get(id)?.gauges.faults !== undefined;

const processes = (): readonly ProcessState[] =>
  nodes.value.get(welcome.value?.node ?? '')?.gauges.faults?.processes ?? [];
