/** The comparison of failure rates on which release health, incidents and suggested rollbacks are based. */

/** `ended` counts all calls that have an outcome, including the failed ones. */
export type FailureCounts = { readonly ended: number; readonly failed: number };
export type FailureRateVerdict = "worse" | "not-worse" | "insufficient-data";

export type FailureRateTolerance = {
  /** Fewer failures are ignored. */
  readonly failuresMin: number;
  /** The smallest increase of the rate that is abnormal. */
  readonly margin: number;
  /** The lowest abnormal rate if there is no baseline. */
  readonly rateWithoutBaseline: number;
  /** The lowest significant value of the G-test. By default, chance reaches it in one of 4,000 comparisons. */
  readonly statisticMin?: number;
};

/** Terminal errors are often business outcomes, so more of them are tolerated. */
export const TERMINAL_ERROR_MARGIN: FailureRateTolerance = {
  failuresMin: 3,
  margin: 0.2,
  rateWithoutBaseline: 0.9,
};
export const STALLED_FAILURE_TOLERANCE: FailureRateTolerance = {
  failuresMin: 3,
  margin: 0.05,
  rateWithoutBaseline: 0.5,
};

/** Fewer calls do not replace an earlier baseline, and their rate is not reported as the normal one. */
export const BASELINE_CALLS_MIN = 10;
const STATISTIC_MIN = 12;

/** The result is "insufficient-data" if the rate has risen by the margin, but chance could explain the increase. */
export function compareFailureRates(
  { ended, failed }: FailureCounts,
  baseline: FailureCounts | undefined,
  { failuresMin, margin, rateWithoutBaseline, statisticMin = STATISTIC_MIN }: FailureRateTolerance,
): FailureRateVerdict {
  if (failed < failuresMin) return "not-worse";
  const isShort = (baseline?.ended ?? 0) < 2 * BASELINE_CALLS_MIN;
  if (isShort && failed >= ended * rateWithoutBaseline) return "worse";
  if (baseline === undefined || baseline.ended === 0) return "not-worse";
  // A short baseline may have had few failures by chance, so two failures and two successes are added (Agresti-Coull).
  const normal = isShort ? (baseline.failed + 2) / (baseline.ended + 4) : baseline.failed / baseline.ended;
  if (failed < ended * (normal + margin)) return "not-worse";
  // The G-test measures how much better two rates explain the samples than one. Unlike a z-test, it suits rare failures.
  const pooled = { ended: ended + baseline.ended, failed: failed + baseline.failed };
  const statistic = 2 * (logLikelihood({ ended, failed }) + logLikelihood(baseline) - logLikelihood(pooled));
  return statistic >= statisticMin ? "worse" : "insufficient-data";
}

/** Returns the log-likelihood of these outcomes, assuming that all calls had the same probability of failing. */
export function logLikelihood({ ended, failed }: FailureCounts): number {
  const term = (count: number): number => (count > 0 ? count * Math.log(count / ended) : 0);
  return term(failed) + term(ended - failed);
}
