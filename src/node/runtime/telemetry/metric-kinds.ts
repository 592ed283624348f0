/** Makes metrics of each kind; `one` and `total` are a gauge and a counter without labels. */
import type { Buckets } from '../../../core/collections/buckets.ts';
import type { Labels, Metric } from '../../../ports/metric.ts';

const kind =
  (type: Metric['type']) =>
  (name: string, help: string, values: Metric['values']): Metric => ({ name, help, type, values });

export const gauge = kind('gauge');
export const counter = kind('counter');

export const one = (name: string, help: string, value: number): Metric =>
  gauge(name, help, [{ labels: {}, value }]);

export const total = (name: string, help: string, value: number): Metric =>
  counter(name, help, [{ labels: {}, value }]);

export const histogram = (
  name: string,
  help: string,
  series: readonly { readonly labels: Labels; readonly buckets: Buckets }[],
): Metric => {
  const values = series.flatMap(({ labels, buckets }) => {
    const upTo = (le: string | number, value: number) => ({
      name: `${name}_bucket`,
      labels: { ...labels, le },
      value,
    });
    return [
      ...buckets.cumulative().map((value, i) => upTo(buckets.bounds[i]!, value)),
      upTo('+Inf', buckets.count),
      { name: `${name}_sum`, labels, value: buckets.sum },
      { name: `${name}_count`, labels, value: buckets.count },
    ];
  });
  return kind('histogram')(name, help, values);
};
