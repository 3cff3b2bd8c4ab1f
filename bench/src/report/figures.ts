/** Combines the measurements of individual rounds into one set of figures. */
import type { Latency, Measurement } from "../scenarios/measurement.ts";
import { median, spreadOf } from "./ratio.ts";
import type { Figures } from "./results.ts";

export type RoundMeasurement = Measurement & { readonly round: number };

export function combineRounds(measurements: readonly RoundMeasurement[]): Figures | undefined {
  const spread = spreadOf(measurements.map(({ value }) => value));
  if (spread === undefined) return undefined;
  return withoutUndefined({
    ...spread,
    rounds: measurements.length,
    latency: combineLatency(measurements),
    cpuMicrosPerOp: bothRoles(measurements, "cpuMicrosPerOp"),
    residentBytes: bothRoles(measurements, "residentBytes"),
    handlersPeakBytes: spreadOf(measurements.flatMap(({ handlersPeakBytes }) => handlersPeakBytes ?? []))
      ?.max,
    bytesPerOp: medianOf(measurements, ({ bytesPerOp }) => bytesPerOp),
    generatorCpuMicrosPerOp: medianOf(measurements, (each) => each.generatorCpuMicrosPerOp),
    extra: combineExtra(measurements),
  }) as Figures;
}

function medianOf(
  measurements: readonly Measurement[],
  pick: (measurement: Measurement) => number | undefined,
): number | undefined {
  const values = measurements.map(pick).filter((value) => value !== undefined);
  return values.length === 0 ? undefined : median(values);
}

function bothRoles(
  measurements: readonly Measurement[],
  field: "cpuMicrosPerOp" | "residentBytes",
): { readonly server: number; readonly handlers: number } | undefined {
  const server = medianOf(measurements, (each) => each[field]?.server);
  const handlers = medianOf(measurements, (each) => each[field]?.handlers);
  return server === undefined || handlers === undefined ? undefined : { server, handlers };
}

/** Takes the median of each percentile across the rounds, and the overall maximum. */
function combineLatency(measurements: readonly Measurement[]): Latency | undefined {
  const latencies = measurements.map(({ latency }) => latency).filter((latency) => latency !== undefined);
  if (latencies.length === 0) return undefined;
  return {
    p50: median(latencies.map(({ p50 }) => p50)),
    p99: median(latencies.map(({ p99 }) => p99)),
    p999: median(latencies.map(({ p999 }) => p999)),
    max: Math.max(...latencies.map(({ max }) => max)),
  };
}

function combineExtra(measurements: readonly Measurement[]): Readonly<Record<string, number>> | undefined {
  const names = new Set(measurements.flatMap(({ extra }) => Object.keys(extra ?? {})));
  if (names.size === 0) return undefined;
  return Object.fromEntries(
    [...names].map((name) => [name, medianOf(measurements, ({ extra }) => extra?.[name]) ?? 0]),
  );
}

function withoutUndefined(record: Readonly<Record<string, unknown>>): object {
  return Object.fromEntries(Object.entries(record).filter(([, value]) => value !== undefined));
}
