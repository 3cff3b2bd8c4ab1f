import type { ProcessResult } from "./test-process.ts";

/** The result of one phase of a test run. Everything that ran is counted, and a static check counts as one test. */
export interface PhaseReport {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** The amount checked, such as "214 files", which reveals a check that covered nothing. */
  readonly extent: string;
  /** One printable message per failure. */
  readonly failures: readonly string[];
  /** Lines that are shown even on success. */
  readonly notes?: string;
  /** The individual results, if the phase runs tests. */
  readonly processes?: readonly ProcessResult[];
}

export function printFailures(phase: string, failures: readonly string[]): void {
  for (const failure of failures)
    console.log(`
FAILED ${phase}: ${failure.trimEnd()}
`);
}

export function checkPassed(extent: string, notes?: string): PhaseReport {
  return {
    passed: 1,
    failed: 0,
    skipped: 0,
    extent,
    failures: [],
    ...(notes === undefined ? {} : { notes }),
  };
}

export function checkFailed(extent: string, failure: string): PhaseReport {
  return { passed: 0, failed: 1, skipped: 0, extent, failures: [failure] };
}

export function checkSkipped(reason: string): PhaseReport {
  return { passed: 0, failed: 0, skipped: 1, extent: reason, failures: [] };
}
