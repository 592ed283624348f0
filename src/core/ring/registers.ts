/**
 * Who owns a partition right now (RULES C1, C5). The placement says who should own it (the target);
 * a small versioned register per partition says who does. They differ while a partition moves. Only
 * a newcomer itself, once it holds the data, changes the register: one replacement at a time, and
 * several newcomers in the target's rank order, so that every node knows who comes next.
 *
 *   owners a b c, target a b d:   d pulls ─▶ d bumps: version + 1, owners a b d ─▶ c pushes, deletes
 */
import type { NodeId, PartitionId } from '../base/ids.ts';
import type { OwnerTable } from './placement.ts';

export type Register = {
  /** 0: the owners at the founding, which every node can compute. */
  readonly version: number;
  readonly owners: readonly NodeId[];
};

/** Registers beyond version 0, by partition. */
export type Registers = ReadonlyMap<PartitionId, Register>;

/** What a step needs to know of the nodes. */
export type NodeFacts = {
  readonly isRemoved: (node: NodeId) => boolean;
  readonly zoneOf: (node: NodeId) => string | undefined;
};

/** C1: by version, then by content, so that all nodes settle two concurrent bumps alike. */
export const isNewer = (a: Register, b: Register): boolean =>
  a.version !== b.version ? a.version > b.version : nameOf(a) > nameOf(b);

/** The newer register of each partition; `ours` itself if `theirs` has nothing newer. */
export const mergeRegisters = (ours: Registers, theirs: Registers): Registers => {
  const news = [...theirs].filter(([partition, register]) => {
    const held = ours.get(partition);
    return register.version > 0 && (held === undefined || isNewer(register, held));
  });
  return news.length === 0 ? ours : new Map([...ours, ...news]);
};

/**
 * The current owners of every partition, those in the target first and in its rank order (B5). Where
 * nothing moves they are the target's own list, so that whoever asks can tell at a glance.
 */
export const currentOwners = (
  founding: OwnerTable,
  registers: Registers,
  target: OwnerTable,
): OwnerTable =>
  target.map((wanted, index) => {
    const owners = registers.get(index as PartitionId)?.owners ?? founding[index] ?? [];
    const staying = wanted.filter((node) => owners.includes(node));
    if (staying.length === wanted.length && staying.length === owners.length) return wanted;
    return [...staying, ...owners.filter((node) => !wanted.includes(node))];
  });

/** Nodes in the target that are not owners yet, in the order in which they step in. */
export const newcomersOf = (
  owners: readonly NodeId[],
  target: readonly NodeId[],
): readonly NodeId[] => target.filter((node) => !owners.includes(node));

/** Owners that should go: removed ones first, then by id. */
const leaversOf = (
  owners: readonly NodeId[],
  target: readonly NodeId[],
  { isRemoved }: Pick<NodeFacts, 'isRemoved'>,
): readonly NodeId[] =>
  owners
    .filter((node) => !target.includes(node))
    .sort((a, b) => Number(isRemoved(b)) - Number(isRemoved(a)) || (a < b ? -1 : 1));

/**
 * C5: the register once `newcomer` has filled itself. It comes in and one leaver goes (a removed
 * one first, then one of its own zone, then by id), unless owners are lacking.
 */
export const bump = (
  register: Register,
  newcomer: NodeId,
  target: readonly NodeId[],
  facts: NodeFacts,
): Register => {
  const { owners, version } = register;
  const leavers = leaversOf(owners, target, facts);
  const inZone = leavers.find(
    (node) => facts.zoneOf(node) === facts.zoneOf(newcomer) || facts.isRemoved(node),
  );
  const leaver = owners.length < target.length ? undefined : (inZone ?? leavers[0]);
  const staying = owners.filter((node) => node !== leaver && node !== newcomer);
  return { version: version + 1, owners: [...staying, newcomer].sort() };
};

/** C2, C5: the owners after the next step; the current ones if no step is left. */
export const nextOwners = (
  register: Register,
  target: readonly NodeId[],
  facts: NodeFacts,
): readonly NodeId[] => {
  const [newcomer] = newcomersOf(register.owners, target);
  if (newcomer === undefined) return dropLeavers(register, target).owners;
  return bump(register, newcomer, target, facts).owners;
};

/** C5: the register without leavers, set by a complete owner in the target after all newcomers. */
export const dropLeavers = (
  { version, owners }: Register,
  target: readonly NodeId[],
): Register => ({ version: version + 1, owners: owners.filter((node) => target.includes(node)) });

const nameOf = ({ owners }: Register): string => owners.join();
