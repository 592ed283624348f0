/** A statechart as the page draws it: boxes and arrows with their places, px. */
export type ChartState = {
  /** As XState names it: `put.writing`. */
  readonly id: string;
  /** Without the machine: `writing`, `reading.waiting`. */
  readonly path: string;
  readonly name: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  readonly compound: boolean;
  readonly initial: boolean;
  /** True for the box “any state”, where the transitions start that all states share. */
  readonly shared: boolean;
  /** Events taken without leaving the state. */
  readonly handles: readonly string[];
};

export type ChartEdge = {
  readonly from: string;
  readonly to: string;
  readonly points: readonly (readonly [number, number])[];
  readonly label?: string;
  /** The middle of the label's top edge; the label lies on the arrow. */
  readonly labelX?: number;
  readonly labelY?: number;
};

export type Chart = {
  readonly width: number;
  readonly height: number;
  readonly states: readonly ChartState[];
  readonly edges: readonly ChartEdge[];
};
