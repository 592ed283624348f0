/**
 * Work whose size a client chooses is a generator, which a node may suspend at each `yield`. It
 * yields the cost of a slice in *steps*. A step is about the time to look at one byte, 10 ns.
 */
export type Slices<T> = Generator<number, T, void>;

/** What it costs to decode, encode or look up one member, field, key or word. */
export const ENTRY_STEPS = 100;
/** So many bytes are copied in one step. */
export const BYTES_PER_STEP = 16;
/** The entries of one slice. Less work than that is never suspended. */
export const SLICE_ENTRIES = 256;

/** Runs all slices at once. */
export const whole = <T>(slices: Slices<T>): T => {
  for (;;) {
    const next = slices.next();
    if (next.done === true) return next.value;
  }
};

/** For a function that is sliced in some cases only. */
export const isSliced = <T>(outcome: T | Slices<T>): outcome is Slices<T> =>
  (outcome as Partial<Slices<T>> | null | undefined)?.next !== undefined;

/** Visits each item, at a cost of `steps` for each. */
export function* eachOf<T>(
  items: Iterable<T>,
  visit: (item: T, index: number) => void,
  steps = ENTRY_STEPS,
): Slices<void> {
  let [index, done] = [0, 0];
  for (const item of items) {
    visit(item, index++);
    if ((done += steps) < SLICE_ENTRIES * ENTRY_STEPS) continue;
    yield done;
    done = 0;
  }
}

export function* mapped<T, U>(
  items: Iterable<T>,
  map: (item: T, index: number) => U,
  steps = ENTRY_STEPS,
): Slices<U[]> {
  const all: U[] = [];
  yield* eachOf(items, (item, index) => all.push(map(item, index)), steps);
  return all;
}
