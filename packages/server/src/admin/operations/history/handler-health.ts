/** Rates the handlers of one release from their outcome counts. Every server reaches the same verdicts. */

import type { HandlerOutcomeCounts, ReleaseOutcomeCounts } from "@holdfast/engine";

import {
  compareFailureRates,
  STALLED_FAILURE_TOLERANCE,
  TERMINAL_ERROR_MARGIN,
  type FailureRateVerdict,
} from "./failure-rate.ts";

export type HandlerHealth = {
  readonly outcomes: Readonly<HandlerOutcomeCounts>;
  /**
   * "failing" means that a failure rate is worse than the baseline. "unproven" means that calls have failed, but the data is
   * insufficient. "waiting" means that the rates are normal, but no call has succeeded yet.
   */
  readonly verdict: "healthy" | "failing" | "waiting" | "unproven";
  /** The counts of an earlier healthy release, with which the handler was compared. */
  readonly baseline: ReleaseOutcomeCounts | undefined;
  /** The counts with which later releases are compared. Present only for a healthy handler. */
  readonly nextBaseline?: ReleaseOutcomeCounts | undefined;
  /** The number of consecutive failures among the latest calls, if it is more than chance would explain. Otherwise 0. */
  readonly failingStreak: number;
};

/** The minimum length of a failing streak, and the minimum number of successes that outweigh later failures. */
const CALLS_MIN = 3;
/**
 * If a release starts with at least this many successes, any number of later failures is attributed to an outage rather than
 * to the release. With fewer successes, up to ten consecutive failures per initial success are attributed to an outage.
 */
const OPENING_PROVEN = 20;
const STREAK_PER_SUCCESS_MAX = 10;
const CHANCE_MAX = 0.01;

export function totalOutcomes({ succeeded, failed, stalled }: ReleaseOutcomeCounts): number {
  return succeeded + failed + stalled;
}

/** Returns true if the handler has failed on a release, and is not known to work there. */
export function mayBeUnhealthy(health: HandlerHealth | undefined): boolean {
  return health?.verdict === "failing" || health?.verdict === "unproven";
}

/** Returns true if a failure rate has risen by its margin, but chance could explain the increase. */
export function isHealthUnclear({ verdict, outcomes, baseline }: HandlerHealth): boolean {
  return verdict === "unproven" && compare(outcomes, baseline).includes("insufficient-data");
}

export function rateHandlerHealth(
  all: ReadonlyArray<Readonly<HandlerOutcomeCounts>>,
  baselines: ReadonlyMap<string, ReleaseOutcomeCounts>,
): readonly HandlerHealth[] {
  const handlers = all.map((outcomes) => rateHandler(outcomes, baselines.get(outcomes.handler)));
  if (!handlers.every(mayBeUnhealthy) || all.some((counts) => waitingOf(counts) > 0)) return handlers;
  // Nothing shows that the release works, so no baseline excuses its failures, and a single stall counts.
  return handlers.map((health) =>
    compare(health.outcomes, undefined, 1).includes("worse") ? { ...health, verdict: "failing" } : health,
  );
}

/**
 * A handler is healthy if either its total counts or its initial counts (`opening`) are normal. The initial counts keep a
 * release healthy when a dependency fails after the release has proven itself.
 */
function rateHandler(
  outcomes: Readonly<HandlerOutcomeCounts>,
  baseline: ReleaseOutcomeCounts | undefined,
): HandlerHealth {
  const { succeeded, failed, stalled, opening } = outcomes;
  const streak = Math.min(outcomes.streak, failed + stalled);
  const before = baseline ?? opening;
  const isChance = before.succeeded > 0 && (before.failed / totalOutcomes(before)) ** streak > CHANCE_MAX;
  const common = { outcomes, baseline, failingStreak: streak >= CALLS_MIN && !isChance ? streak : 0 };
  const hasOpened =
    opening.succeeded >= OPENING_PROVEN ||
    (opening.succeeded >= CALLS_MIN && streak <= STREAK_PER_SUCCESS_MAX * opening.succeeded);
  const views = hasOpened ? [opening, outcomes] : [outcomes];
  const normal = views.filter((counts) => compare(counts, baseline).every((rate) => rate === "not-worse"));
  if (succeeded > 0 && normal.length > 0) {
    // Use the totals as the baseline, because the initial counts are a small sample. During a failing streak, use the
    // initial counts instead, so that an outage does not become the baseline.
    return { ...common, verdict: "healthy", nextBaseline: normal.at(common.failingStreak === 0 ? -1 : 0) };
  }
  // Invocations that are waiting without an error have no outcome yet, and may all succeed.
  const optimistic = { failed, stalled, succeeded: Math.max(succeeded, waitingOf(outcomes)) };
  const [stalls, errors] = compare(optimistic, baseline);
  // A handler that has never been healthy may reject most calls by design.
  if (stalls === "worse" || (errors === "worse" && baseline)) return { ...common, verdict: "failing" };
  const onlyWaits = failed + stalled === 0 || (optimistic.succeeded > 0 && normal.length > 0);
  return { ...common, verdict: onlyWaits ? "waiting" : "unproven" };
}

/** Returns the minimum number of invocations that have reached a wait and have not failed. */
function waitingOf({ suspended, failed, stalled }: Readonly<HandlerOutcomeCounts>): number {
  return suspended - failed - stalled;
}

function compare(
  counts: ReleaseOutcomeCounts,
  baseline: ReleaseOutcomeCounts | undefined,
  stallsMin = STALLED_FAILURE_TOLERANCE.failuresMin,
): readonly FailureRateVerdict[] {
  return (["stalled", "failed"] as const).map((kind) =>
    compareFailureRates(
      { ended: totalOutcomes(counts), failed: counts[kind] },
      baseline && { ended: totalOutcomes(baseline), failed: baseline[kind] },
      kind === "stalled" ? { ...STALLED_FAILURE_TOLERANCE, failuresMin: stallsMin } : TERMINAL_ERROR_MARGIN,
    ),
  );
}
