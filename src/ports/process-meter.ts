/** Measures the process in which a node runs. */
export type ProcessMeter = {
  /**
   * Returns the CPU time since the last call, and the mean length of the event loop's stall in which
   * a random moment lay. Stalls of 80 ms in each 100 ms thus give 64.
   */
  take(): { readonly cpuMs: number; readonly delayMs: number };
  close(): void;
};
