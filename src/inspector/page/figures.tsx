/** The main figures of the Health view, combined over the nodes that report. */
import { bytesText } from '../../core/base/bytes-text.ts';
import { measuresOf } from '../data/measures.ts';
import { duration } from './bits.tsx';
import { isSilent, memberIds, nodes, recording } from './store.ts';

const total = (values: number[]): string =>
  Math.ceil(values.reduce((sum, value) => sum + value)).toLocaleString('en');
const slowest = (values: number[]): string => duration(Math.max(...values));
const least = (gibs: number[]): string => bytesText(Math.min(...gibs) * 2 ** 30);

const FIGURES = [
  ['requests per second', 'requests a second', total],
  ['errors per second', 'errors a second', total],
  ['get p99, slowest node', 'get p99, ms', slowest],
  ['put p99, slowest node', 'put p99, ms', slowest],
  ['free disk space, fullest node', 'disk free, GiB', least],
] as const;

export const Figures = () => {
  if (recording.value !== undefined) return null;
  const measures = memberIds.value
    .flatMap((id) => (isSilent(id) ? [] : (nodes.value.get(id) ?? [])))
    .map(({ gauges }) => measuresOf(gauges));
  return (
    <dl class="figures">
      {FIGURES.map(([label, measure, combine]) => {
        const values = measures.flatMap((each) => each[measure] ?? []);
        return (
          <div class="panel">
            <dt class="muted">{label}</dt>
            <dd>{values.length === 0 ? '–' : combine(values)}</dd>
          </div>
        );
      })}
    </dl>
  );
};
