/** Whether the cluster needs attention, judged from what its nodes report. */
import { ageText } from '../../core/base/age-text.ts';
import { bytesText } from '../../core/base/bytes-text.ts';
import type { Status } from '../../node/runtime/telemetry/status.ts';
import type { Gauges, Verdict } from './records.ts';
import { isFarBehind, siteFigures } from './site-figures.ts';

/** The rules in `src/ops/alerts.yaml` have the same limits. */
const FREE_BYTES_MIN = 2 * 2 ** 30;
const HINT_AGE_MS_MAX = 1_800_000;

/** `status` is that of the serving node. `reports` are the recent ones, its own included. */
export const verdictOf = (status: Status, reports: readonly Gauges[]): Verdict => {
  const nodes = membersIn(status);
  const statuses = reports.map((report) => report.status);
  const up = new Set<string>(
    nodes.filter(({ health }) => health === 'healthy').map(({ id }) => id),
  );
  const lost = nodes
    .filter(({ id }) => !up.has(id))
    .map(({ id, health }) =>
      health === 'down'
        ? `${id} is down for ${status.node}: start it, or check the network between them`
        : `${id} has stopped answering ${status.node}: check its process, its load and the network`,
    );
  // A node of an older release reports no links to other sites.
  const linked = statuses.filter(({ siteLinks }) => siteLinks !== undefined);
  const behind = siteFigures(status, linked)
    .replication.filter(isFarBehind)
    .map(
      ({ from, to, behindMs }) =>
        `the site ${to} is ${ageText(behindMs)} behind ${from}: check the link between them`,
    );
  const all = [...lost, ...behind, ...reports.flatMap((each) => findingsIn(each, up))];
  const reaping = all.find(isAboutReaping);
  const findings = [...new Set(all)].filter((each) => !isAboutReaping(each) || each === reaping);
  return { headline: headlineOf(status, findings.length - lost.length), findings };
};

/** Each member that is not healthy is one thing to look at, besides the `others`. */
export const headlineOf = (status: Status, others: number): string => {
  const members = membersIn(status);
  const up = members.filter(({ health }) => health === 'healthy').length;
  const things = members.length - up + others;
  const advice =
    things === 0 ? 'nothing to do' : `${things} ${things === 1 ? 'thing' : 'things'} to look at`;
  const aside = (status.aside ?? []).map(({ node, cause }) => `${node} is aside (${cause})`);
  return [`${up} of ${members.length} up`, ...aside, advice].join(', ');
};

const membersIn = ({ nodes }: Status): Status['nodes'] =>
  nodes.filter(({ state }) => state !== 'removed' && state !== 'left');

/** Each node words this note with its own figures. */
const isAboutReaping = (finding: string): boolean => finding.startsWith('reaping waits');

const findingsIn = (
  { status, usage, hintsByTarget }: Gauges,
  up: ReadonlySet<string>,
): readonly string[] => {
  const { node, nodes, notes } = status;
  const { freeBytes = Infinity, limitedBy = 'disk' } = usage ?? {};
  return [
    ...nodes
      .filter(({ id, health }) => health !== 'healthy' && up.has(id))
      .map(
        ({ id }) =>
          `the link between ${[node, id].toSorted().join(' and ')} fails: check the network`,
      ),
    ...hintsByTarget
      .filter(({ target, oldestMs }) => oldestMs > HINT_AGE_MS_MAX && up.has(target))
      .map(
        ({ target }) =>
          `${target} has yet to take writes that are over ${ageText(HINT_AGE_MS_MAX)} old: check its disk`,
      ),
    ...(freeBytes < FREE_BYTES_MIN
      ? [`the ${limitedBy} of ${node} has ${bytesText(freeBytes)} free: make room, or add a node`]
      : []),
    ...notes,
  ];
};
