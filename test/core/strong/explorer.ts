/** Visits every reachable state of a model, breadth first, so that a counterexample is a shortest one. */

export type Step<State> = readonly [label: string, next: State];

/** States are immutable trees of plain data. */
export type Model<State> = {
  readonly initial: State;
  steps(state: State): Iterable<Step<State>>;
  violationIn(state: State): string | undefined;
};

/** `counterexample` has the labels of its steps and then the violation, one on each line. */
export type Exploration = { readonly states: number; readonly counterexample?: string };

type Path = { readonly label: string; readonly before: Path } | undefined;

export const explore = <State>({ initial, steps, violationIn }: Model<State>): Exploration => {
  const seen = new Set([fingerprintOf(initial, new Map())]);
  let frontier: { state: State; path: Path }[] = [{ state: initial, path: undefined }];
  while (frontier.length > 0) {
    const level = frontier;
    frontier = [];
    for (const { state, path } of level) {
      const violation = violationIn(state);
      if (violation !== undefined) {
        return { states: seen.size, counterexample: [...labelsOf(path), violation].join('\n') };
      }
      // The successors of a state share most of their parts.
      const parts = new Map<unknown, number>();
      for (const [label, next] of steps(state)) {
        const { size } = seen;
        if (seen.add(fingerprintOf(next, parts)).size === size) continue;
        frontier.push({ state: next, path: { label, before: path } });
      }
    }
  }
  return { states: seen.size };
};

const labelsOf = (path: Path): string[] => (path ? [...labelsOf(path.before), path.label] : []);

const atoms = new Map<unknown, number>();

const atomOf = (value: unknown): number =>
  atoms.get(value) ?? atoms.set(value, atoms.size + 1).size;

const mix = (a: number, b: number): number => {
  let bits = Math.imul(a, 0x9e3779b1) ^ b;
  bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return bits ^ (bits >>> 16);
};

/** A hash of 53 bits, which ignores the order of fields and those that are undefined. */
const fingerprintOf = (value: unknown, parts: Map<unknown, number>): number => {
  if (typeof value !== 'object') return atomOf(value);
  const known = parts.get(value);
  if (known !== undefined) return known;
  const fields =
    Array.isArray(value) || value instanceof Uint8Array ? undefined : Object.keys(value);
  let low = 0;
  let high = 1;
  for (let at = 0; at < (fields ?? value).length; at++) {
    const field = fields ? value[fields[at]] : value[at];
    if (field === undefined) continue;
    const name = fields ? atomOf(fields[at]) : at + 1;
    const hash = fingerprintOf(field, parts);
    const upper = (hash / 2 ** 32) | 0;
    low = (low + mix(mix(name, upper), hash | 0)) | 0;
    high = (high + mix(mix(-name, hash | 0), upper)) | 0;
  }
  const fingerprint = (high & 0x1fffff) * 2 ** 32 + (low >>> 0);
  parts.set(value, fingerprint);
  return fingerprint;
};
