/** The results of a batch of seeds. Reports from several seeds and processes can be merged. */

import { VerbCoverage, type CoverageCounts } from "../programs/coverage.ts";
import type { SeedResult } from "../run-seed.ts";

export type FoundFailure = {
  readonly seed: string;
  readonly message: string;
  /** The id of the violated invariant, or else the error's name. Failures with the same id count as the same failure. */
  readonly id: string;
};

export type BatchReport = {
  seeds: number;
  /** The number of seeds of each base. */
  bases: Record<string, number>;
  virtualMs: number;
  /** The part of `virtualMs` before all faults were resolved. The remaining time is mostly idle. */
  busyMs: number;
  cpuMs: number;
  events: number;
  /** The number of seeds that were run twice to check that both runs are identical. */
  repeated: number;
  failures: FoundFailure[];
  markers: Record<string, number>;
  checks: Record<string, number>;
  faults: Record<string, number>;
  readonly coverage: VerbCoverage;
};

/** A report in the serializable form that is passed between processes. */
export type PlainReport = Omit<BatchReport, "coverage"> & { readonly coverage: CoverageCounts };

export function emptyReport(): BatchReport {
  return {
    seeds: 0,
    bases: {},
    virtualMs: 0,
    busyMs: 0,
    cpuMs: 0,
    events: 0,
    repeated: 0,
    failures: [],
    markers: {},
    checks: {},
    faults: {},
    coverage: new VerbCoverage(),
  };
}

/** Adds a seed's result to a report. `healAt` is the virtual time at which all faults were resolved, in milliseconds. */
export function addSeed(report: BatchReport, result: SeedResult, healAt: number, cpuMs: number): void {
  report.seeds += 1;
  report.virtualMs += result.virtualMs;
  report.busyMs += Math.min(healAt, result.virtualMs);
  report.cpuMs += cpuMs;
  report.events += result.events;
  addCounts(report.markers, result.markers);
  addCounts(report.checks, result.checks);
  addCounts(report.faults, result.struck);
  report.coverage.merge(result.coverage);
  if (result.failure !== undefined) report.failures.push(failureOf(result.seed, result.failure));
}

export function failureOf(seed: string, failure: Error): FoundFailure {
  const id = /^([A-Z]{2,5}-\d+)/.exec(failure.message)?.[1] ?? failure.name;
  return { seed, id, message: failure.message };
}

/** Formats a failure with the command that repeats it. `mutant` is the seeded bug of the batch, if it has one. */
export function describeFailure({ seed, message }: Omit<FoundFailure, "id">, mutant?: string): string {
  const seededBug = mutant === undefined ? "" : ` --mutant ${mutant}`;
  return `seed ${seed}: ${message}\n  to reproduce: npm run sim -- --seed ${seed}${seededBug}`;
}

export function plainReport(report: BatchReport): PlainReport {
  return { ...report, coverage: report.coverage.counts() };
}

/** Merges another process's report into `into`. */
export function addReports(into: BatchReport, other: PlainReport): void {
  into.seeds += other.seeds;
  into.virtualMs += other.virtualMs;
  into.busyMs += other.busyMs;
  into.cpuMs += other.cpuMs;
  into.events += other.events;
  into.repeated += other.repeated;
  into.failures.push(...other.failures);
  for (const name of ["bases", "markers", "checks", "faults"] as const)
    addCounts(into[name], new Map(Object.entries(other[name])));
  into.coverage.merge(VerbCoverage.of(other.coverage));
}

function addCounts(into: Record<string, number>, counts: ReadonlyMap<string, number>): void {
  for (const [name, count] of counts) into[name] = (into[name] ?? 0) + count;
}
