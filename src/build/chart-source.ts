/** Prints a compiled chart as JavaScript, so that a bundle can do without the compiler. */
import type { Chart, Machine, Place } from '../host/chart.ts';

/** The expression by which the printed code finds each function of `machine`. */
const pathsOf = ({ config, implementations }: Machine): Map<unknown, string> => {
  const paths = new Map([[config.context, 'config.context']]);
  for (const kind of ['actions', 'guards', 'delays'] as const) {
    for (const [name, call] of Object.entries(implementations[kind])) {
      const { assignment } = call as { readonly assignment?: unknown };
      const path = `${kind}[${JSON.stringify(name)}]`;
      paths.set(assignment ?? call, assignment === undefined ? path : `${path}.assignment`);
    }
  }
  return paths;
};

/**
 * The source of a function that takes `machine` and returns `chart`, without its undefined fields.
 * Throws if the compiler has made a function of its own, as for an `assign` of an object.
 */
export const chartSource = (machine: Machine, chart: Chart): string => {
  const paths = pathsOf(machine);
  // Places lead to each other in circles, so each gets a variable.
  const places = new Map<Place, string>();
  const fieldsOf = (item: object): string => {
    const fields = Object.entries(item).filter(([, value]) => value !== undefined);
    return `{${fields.map(([name, value]) => `${JSON.stringify(name)}: ${sourceOf(value)}`).join()}}`;
  };
  const sourceOf = (item: unknown): string => {
    if (typeof item === 'function') {
      if (!paths.has(item)) throw new Error(`the machine has no name for ${String(item)}`);
      return paths.get(item)!;
    }
    if (typeof item !== 'object' || item === null) return JSON.stringify(item);
    if (item instanceof Map) return `new Map(${sourceOf([...item])})`;
    if (Array.isArray(item)) return `[${item.map(sourceOf).join()}]`;
    if (!('isFinal' in item)) return fieldsOf(item);
    if (!places.has(item as Place)) places.set(item as Place, `place${places.size}`);
    return places.get(item as Place)!;
  };
  const result = sourceOf(chart);
  const fillings: string[] = [];
  // The loop also visits the places that it discovers.
  for (const [place, name] of places) fillings.push(`Object.assign(${name}, ${fieldsOf(place)});`);
  return `({ config, implementations: { actions, guards, delays } }) => {
    const ${[...places.values()].map((name) => `${name} = {}`).join()};
    ${fillings.join('')}
    return ${result};
  }`;
};
