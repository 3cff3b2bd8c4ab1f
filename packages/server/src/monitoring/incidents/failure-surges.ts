/** Determines whether the failure rate in the latest intervals is significantly above normal, and since when. */

import {
  BASELINE_CALLS_MIN,
  compareFailureRates,
  logLikelihood,
  TERMINAL_ERROR_MARGIN,
} from "../../admin/index.ts";

/**
 * Fewer than `SURGE_FAILURES_MIN` failures are not reported. A rate is computed from at least `ENDED_MIN` calls, if that many have
 * completed.
 */
export const SURGE_FAILURES_MIN = 5;
const ENDED_MIN = 20;
/** Every incident check repeats the comparison for every handler, so the test is stricter than for a release. */
const SURGE_TOLERANCE = { ...TERMINAL_ERROR_MARGIN, failuresMin: SURGE_FAILURES_MIN, statisticMin: 20 };

export type IntervalFailureCounts = { readonly at: number; readonly ended: number; readonly failed: number };
export type FailureSurge = IntervalFailureCounts & {
  readonly share: number;
  readonly usualShare: number | undefined;
};

export function sumIntervals(intervals: readonly IntervalFailureCounts[]): IntervalFailureCounts {
  const sum = (field: "ended" | "failed"): number => intervals.reduce((total, one) => total + one[field], 0);
  return { at: intervals[0]?.at ?? 0, ended: sum("ended"), failed: sum("failed") };
}

/** Formats a surge's rate, e.g. "75%, normally 13%". */
export function formatSurgeRate({ share, usualShare }: FailureSurge): string {
  const percent = (part: number): string => `${Math.round(100 * part)}%`;
  return percent(share) + (usualShare === undefined ? "" : `, normally ${percent(usualShare)}`);
}

/**
 * Detects a surge by comparing the newest intervals with all earlier ones. `known` is the start time of the existing
 * incident, if any. Intervals after that time are excluded from the baseline. If `expectsSuccess` is true, a
 * handler without a baseline is assumed to have had no failures.
 */
export function detectFailureSurge(
  recent: readonly IntervalFailureCounts[],
  older: readonly IntervalFailureCounts[],
  expectsSuccess: boolean,
  known = Infinity,
): FailureSurge | undefined {
  const tolerance = {
    ...SURGE_TOLERANCE,
    ...(expectsSuccess && { rateWithoutBaseline: SURGE_TOLERANCE.margin }),
  };
  for (let from = recent.length - 1; from >= 0; from--) {
    const { at, ended, failed } = sumIntervals(recent.slice(from));
    const pastOf = (since: number): IntervalFailureCounts =>
      sumIntervals([...older, ...recent.filter((one) => one.at < since)]);
    const earlier = pastOf(Math.min(at, known));
    const baseline = earlier.ended < BASELINE_CALLS_MIN ? undefined : earlier;
    if (compareFailureRates({ ended, failed }, baseline, tolerance) === "worse") {
      const since = Math.min(onsetOf(recent, from, pastOf) ?? at, known);
      const past = pastOf(since);
      const usualShare = past.ended < BASELINE_CALLS_MIN ? undefined : past.failed / past.ended;
      return {
        ...sumIntervals(recent.filter((one) => one.at >= since)),
        at: since,
        share: failed / ended,
        usualShare,
      };
    }
    if (isConclusive({ ended, failed })) break;
  }
  return undefined;
}

/** True if these calls are enough to show that the failure rate is normal. */
function isConclusive({ ended, failed }: Omit<IntervalFailureCounts, "at">): boolean {
  return ended >= (failed === 0 ? ENDED_MIN / 2 : ENDED_MIN);
}

/**
 * Returns the start of the interval in which the failure rate most likely rose, considering the intervals up to index
 * `latest`. A surge becomes statistically significant only some time after it starts, and its first failures must not count
 * toward the normal rate. Returns undefined if there is no history.
 */
function onsetOf(
  recent: readonly IntervalFailureCounts[],
  latest: number,
  pastOf: (since: number) => IntervalFailureCounts,
): number | undefined {
  const rateOf = ({ ended, failed }: IntervalFailureCounts): number => failed / ended;
  const candidates: Array<{ readonly at: number; readonly fit: number }> = [];
  for (let from = latest, end = latest; from >= 0; from--) {
    const after = sumIntervals(recent.slice(from));
    const [before, period] = [pastOf(after.at), sumIntervals(recent.slice(from, end))];
    if (before.ended < BASELINE_CALLS_MIN) break;
    if (isConclusive(period)) {
      // Failures before a period with a normal rate belong to an earlier surge.
      if (rateOf(period) <= rateOf(before)) break;
      end = from;
    }
    if (rateOf(after) > rateOf(before))
      candidates.push({ at: after.at, fit: logLikelihood(before) + logLikelihood(after) });
  }
  return candidates.toSorted((a, b) => b.fit - a.fit)[0]?.at;
}
