declare module 'charts' {
  const packed: import('../data/packed-charts.ts').PackedCharts;
  export default packed;
}
