/**
 * The story of one coordinator: its input and the few events it was sent. If the request was slow,
 * failed or met siblings, the story is kept without value bytes, to be replayed through the machine
 * when somebody asks (replay.ts).
 */
import { isBytes } from '../../core/base/realms.ts';

export type KeptEvent = { readonly atMs: number; readonly event: { readonly type: string } };

export type Story = {
  readonly machine: string;
  readonly request: number;
  readonly bornAtMs: number;
  readonly input: object;
  readonly events: readonly KeptEvent[];
  /** When it was buried. */
  readonly endedAtMs: number;
};

const NO_BYTES = new Uint8Array(0);

/** A deep copy without value bytes, ports and functions. */
export const withoutValues = <T>(given: T): T => strip(given, 0) as T;

const strip = (given: unknown, depth: number): unknown => {
  if (isBytes(given)) return NO_BYTES;
  if (typeof given !== 'object' || given === null || depth > 8) return given;
  if (Array.isArray(given)) return given.map((each) => strip(each, depth + 1));
  if (given instanceof Map || given instanceof Set) return given;
  const kept: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(given)) {
    if (name !== 'ports' && typeof value !== 'function') kept[name] = strip(value, depth + 1);
  }
  return kept;
};
