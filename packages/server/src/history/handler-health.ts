/**
 * Rates the health of one handler on one release from its outcome counts. It is a pure function, so every server reaches the
 * same verdict.
 */

import type { HandlerOutcomes, OutcomeCounts } from "@holdfast/engine";

export type HandlerHealth = {
  readonly outcomes: Readonly<HandlerOutcomes>;
  /**
   * The rating. "waiting" means that calls have suspended and the failure rate is normal, but the code after the suspension
   * point might never have run. "unproven" means that there are too few outcomes, or that the rate of terminal errors is
   * high and there is no earlier release to compare it with.
   */
  readonly verdict: "healthy" | "failing" | "waiting" | "unproven";
  /** The counts against which later releases are compared. Present only for a healthy handler with successes. */
  readonly baseline?: OutcomeCounts;
  /** The number of consecutive failures among the latest calls, if it is more than chance would explain. Otherwise 0. */
  readonly failingStreak: number;
};

/**
 * A handler needs at least this many failures to count as failing, and at least this many successes to outweigh later
 * failures.
 */
const CALLS_MIN = 3;
/**
 * If a release starts with at least this many successes, any number of later failures is attributed to an outage rather than
 * to the release. With fewer successes, up to ten consecutive failures per initial success are attributed to an outage.
 */
const OPENING_PROVEN = 20;
const STREAK_PER_SUCCESS_MAX = 10;
/**
 * The increase over the baseline's rate that counts as abnormal. Terminal errors are often business outcomes, so their
 * margin is larger.
 */
const MARGINS = { failed: 0.2, stalled: 0.05 };
/** The rate that counts as abnormal when there is no baseline. */
const SHARES_WITHOUT_BASELINE = { failed: 0.9, stalled: 0.5 };
/** The number of standard errors by which a rate must exceed the baseline's rate. */
const Z_MIN = 2.5;
const CHANCE_MAX = 0.01;

export function totalOf({ succeeded, failed, stalled }: OutcomeCounts): number {
  return succeeded + failed + stalled;
}

/**
 * Rates a handler. It is healthy if either its total counts or its initial counts (`opening`) are normal. The initial counts
 * keep a release healthy when a dependency fails after the release has proven itself. `usual` is the baseline of the last
 * healthy release.
 */
export function judgeHandler(
  outcomes: Readonly<HandlerOutcomes>,
  usual: OutcomeCounts | undefined,
): HandlerHealth {
  const { succeeded, failed, stalled, suspended, opening } = outcomes;
  const streak = Math.min(outcomes.streak, failed + stalled);
  const before = usual ?? opening;
  const isChance = before.succeeded > 0 && (before.failed / totalOf(before)) ** streak > CHANCE_MAX;
  const common = { outcomes, failingStreak: streak >= CALLS_MIN && !isChance ? streak : 0 };
  const hasOpened =
    opening.succeeded >= OPENING_PROVEN ||
    (opening.succeeded >= CALLS_MIN && streak <= STREAK_PER_SUCCESS_MAX * opening.succeeded);
  const views = hasOpened ? [opening, outcomes] : [outcomes];
  const normal = views.filter((counts) => abnormalKind(counts, usual) === undefined);
  if (succeeded > 0 && normal.length > 0) {
    // Use the totals as the baseline, because the initial counts are a small sample. During a failing streak, use the
    // initial counts instead, so that an outage does not become the baseline.
    const baseline = common.failingStreak === 0 ? normal.at(-1) : normal[0];
    return { ...common, verdict: "healthy", ...(baseline && { baseline }) };
  }
  // Invocations that are waiting without an error have no outcome yet, and may all succeed.
  const optimistic = { failed, stalled, succeeded: Math.max(succeeded, suspended - failed - stalled) };
  const kind = abnormalKind(optimistic, usual);
  if (kind === "stalled" || (kind === "failed" && usual !== undefined))
    return { ...common, verdict: "failing" };
  const onlyWaits = optimistic.succeeded > 0 && normal.length > 0;
  return { ...common, verdict: onlyWaits ? "waiting" : "unproven" };
}

function abnormalKind(
  counts: OutcomeCounts,
  usual: OutcomeCounts | undefined,
): keyof typeof MARGINS | undefined {
  return (["stalled", "failed"] as const).find((kind) => {
    if (counts[kind] < CALLS_MIN) return false;
    const total = totalOf(counts);
    const share = counts[kind] / total;
    if (usual === undefined) return share >= SHARES_WITHOUT_BASELINE[kind];
    const usualTotal = totalOf(usual);
    const increase = share - usual[kind] / usualTotal;
    if (increase < MARGINS[kind]) return false;
    // An increase this large is abnormal even if the baseline has too few samples for the significance test below.
    if (increase >= SHARES_WITHOUT_BASELINE[kind]) return true;
    const pooled = (counts[kind] + usual[kind]) / (total + usualTotal);
    return increase >= Z_MIN * Math.sqrt(pooled * (1 - pooled) * (1 / total + 1 / usualTotal));
  });
}
