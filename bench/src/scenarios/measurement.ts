/** What one contender was measured with in one round. */
export interface Measurement {
  readonly value: number;
  readonly operations?: number;
  readonly latency?: Latency;
  /** Processor time per operation, µs. */
  readonly cpuMicrosPerOp?: { readonly server: number; readonly handlers: number };
  readonly residentBytes?: { readonly server: number; readonly handlers: number };
  readonly bytesPerOp?: number;
  readonly generatorCpuMicrosPerOp?: number;
  /** What is particular to a scenario, by name. */
  readonly extra?: Readonly<Record<string, number>>;
}

export interface Latency {
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}
