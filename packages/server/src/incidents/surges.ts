/** Determines whether the failure rate in the latest intervals is significantly above normal, and since when. */

/**
 * Fewer than `FAILED_MIN` failures are not reported. A rate is computed from at least `ENDED_MIN` calls, if that many have
 * completed.
 */
export const FAILED_MIN = 5;
const ENDED_MIN = 20;
/** A handler with fewer earlier calls than this counts as having no history. */
export const PAST_MIN = 10;
/**
 * `SHARE_MIN` is the smallest increase in the failure rate that counts as abnormal. `SHARE_WITHOUT_PAST` is the threshold
 * for a handler that has no history.
 */
export const SHARE_MIN = 0.2;
export const SHARE_WITHOUT_PAST = 0.9;
/** The number of standard deviations by which a rate must exceed the usual rate. */
const DEVIATIONS = 5;

export type Ended = { readonly at: number; readonly ended: number; readonly failed: number };
export type Surge = Ended & { readonly share: number; readonly usualShare: number | undefined };

export function sumOf(intervals: readonly Ended[]): Ended {
  const sum = (field: "ended" | "failed"): number => intervals.reduce((total, one) => total + one[field], 0);
  return { at: intervals[0]?.at ?? 0, ended: sum("ended"), failed: sum("failed") };
}

/** Formats a surge's rate, e.g. "75%, normally 13%". */
export function shareText({ share, usualShare }: Surge): string {
  const percent = (part: number): string => `${Math.round(100 * part)}%`;
  return percent(share) + (usualShare === undefined ? "" : `, normally ${percent(usualShare)}`);
}

/**
 * Detects a surge by comparing the newest intervals with all earlier ones. `known` is the start time of the existing
 * incident, if any. Intervals after that time are excluded from the baseline.
 */
export function surgeIn(
  recent: readonly Ended[],
  older: readonly Ended[],
  shareWithoutPast: number,
  known = Infinity,
): Surge | undefined {
  for (let from = recent.length - 1; from >= 0; from--) {
    const { at, ended, failed } = sumOf(recent.slice(from));
    const pastOf = (since: number): Ended => sumOf([...older, ...recent.filter((one) => one.at < since)]);
    const unusual = thresholdOf(pastOf(Math.min(at, known)), ended, shareWithoutPast);
    if (failed >= FAILED_MIN && failed >= ended * unusual) {
      const since = Math.min(onsetOf(recent, from, pastOf) ?? at, known);
      const past = pastOf(since);
      const usualShare = past.ended < PAST_MIN ? undefined : past.failed / past.ended;
      return {
        ...sumOf(recent.filter((one) => one.at >= since)),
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
function isConclusive({ ended, failed }: Omit<Ended, "at">): boolean {
  return ended >= (failed === 0 ? ENDED_MIN / 2 : ENDED_MIN);
}

/** Returns the failure rate that is abnormal for `ended` calls, given the history `past`. */
function thresholdOf(past: Ended, ended: number, shareWithoutPast: number): number {
  if (past.ended >= ENDED_MIN) return unusualShare(past.failed / past.ended, ended);
  if (past.ended < PAST_MIN) return shareWithoutPast;
  // A short history may have had few failures by chance, so two failures and two successes are added (Agresti-Coull).
  return Math.min(shareWithoutPast, unusualShare((past.failed + 2) / (past.ended + 4), ended));
}

/**
 * Returns the start of the interval in which the failure rate most likely rose, considering the intervals up to index
 * `latest`. A surge becomes statistically significant only some time after it starts, and its first failures must not count
 * toward the normal rate. Returns undefined if there is no history.
 */
function onsetOf(
  recent: readonly Ended[],
  latest: number,
  pastOf: (since: number) => Ended,
): number | undefined {
  const rateOf = ({ ended, failed }: Ended): number => failed / ended;
  const candidates: Array<{ readonly at: number; readonly fit: number }> = [];
  for (let from = latest, end = latest; from >= 0; from--) {
    const after = sumOf(recent.slice(from));
    const [before, period] = [pastOf(after.at), sumOf(recent.slice(from, end))];
    if (before.ended < PAST_MIN) break;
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

/** Returns the log-likelihood of these outcomes, assuming that all calls had the same probability of failing. */
function logLikelihood({ ended, failed }: Ended): number {
  const term = (count: number): number => (count > 0 ? count * Math.log(count / ended) : 0);
  return term(failed) + term(ended - failed);
}

function unusualShare(usual: number, ended: number): number {
  const byChance = usual + DEVIATIONS * Math.sqrt((usual * (1 - usual)) / ended);
  // For a handler that always rejects calls, the result exceeds 1, so no rate is unusual.
  return Math.max(usual + SHARE_MIN, byChance);
}
