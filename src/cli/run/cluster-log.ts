/** Turns the JSON log lines of a local cluster's nodes into text, and picks those for a terminal. */
import { counted } from '../../core/base/counted.ts';

type Entry = {
  readonly level?: unknown;
  readonly event?: unknown;
  readonly [fact: string]: unknown;
};

/** Returns the text for a line of the node `id`, or undefined if the line is not shown. */
export type LineFormat = (id: string, line: string) => string | undefined;

const LEVEL_NAMES: Readonly<Record<string, string>> = {
  20: 'debug',
  30: 'info',
  40: 'warn',
  50: 'error',
};
const WARN = 40;

/** In a running cluster, these events of level info follow only from what the user does. */
const CAUSED_BY_USER: ReadonlySet<unknown> = new Set([
  'node.serving',
  'node.complete',
  'node.aside.ended',
  'node.left',
  'node.gone',
  'disk.ok',
  'security.reloaded',
  'strong.declared',
]);

/** The node repeats the reason of this event as plain text. */
const REPEATED_EVENT = 'node.start.failed';

/** Shows node, level, event and facts, for events of every level. */
export const fullLog: LineFormat = (id, line) => {
  const entry = entryOf(line);
  if (entry?.event === REPEATED_EVENT) return undefined;
  return entry === undefined ? `${id.padEnd(4)} ${line}` : textOf(id, entry);
};

/**
 * Shows warnings and errors at once and, after the cluster has started, what the user causes. Each
 * line ends with the event's sentence.
 */
export const quietLog = (hasStarted: () => boolean): LineFormat => {
  /** Has `observer peer` for each peer that was reported down, since a first link is no recovery. */
  const down = new Set<string>();
  return (id, line) => {
    const entry = entryOf(line);
    if (entry === undefined || entry.event === REPEATED_EVENT) return fullLog(id, line);
    const { level, event, peer } = entry;
    if (event === 'peer.down') down.add(`${id} ${peer}`);
    const isShown =
      Number(level) >= WARN ||
      (event === 'peer.recovered' && down.delete(`${id} ${peer}`)) ||
      (hasStarted() && CAUSED_BY_USER.has(event));
    return isShown ? explained(id, entry) : undefined;
  };
};

/** Undefined for other text, such as a stack trace or a node's last words. */
const entryOf = (line: string): Entry | undefined => {
  try {
    return line.startsWith('{') ? (JSON.parse(line) as Entry) : undefined;
  } catch {
    return undefined;
  }
};

const explained = (id: string, { unsaid, ...entry }: Entry): string => {
  const omitted =
    unsaid === undefined ? '' : ` The log omitted ${counted(Number(unsaid), 'similar line')}.`;
  return `${textOf(id, entry)}  ${entry['msg']}${omitted}`;
};

const textOf = (id: string, { level, event, ...facts }: Entry): string => {
  const shown = Object.entries(facts)
    .filter(([name, value]) =>
      name === 'node' ? value !== id : !['time', 'pid', 'hostname', 'msg'].includes(name),
    )
    .map(([name, value]) => `${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`);
  const levelName = LEVEL_NAMES[String(level)] ?? '';
  return [id.padEnd(4), levelName.padEnd(5), String(event), ...shown].join(' ');
};
