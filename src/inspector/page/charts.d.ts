declare module 'charts' {
  import type { Chart } from '../data/charts.ts';
  const charts: Readonly<Record<string, Chart>>;
  export default charts;
}
