/** The result of measuring one contender in one round. */
export interface Measurement {
  readonly value: number;
  readonly operations?: number;
  readonly latency?: Latency;
  /** CPU time per operation, in microseconds. */
  readonly cpuMicrosPerOp?: { readonly server: number; readonly handlers: number };
  readonly residentBytes?: { readonly server: number; readonly handlers: number };
  /** The highest resident memory of the handler process since it started. */
  readonly handlersPeakBytes?: number;
  readonly bytesPerOp?: number;
  readonly generatorCpuMicrosPerOp?: number;
  /** Scenario-specific values, keyed by name. */
  readonly extra?: Readonly<Record<string, number>>;
}

export interface Latency {
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}
