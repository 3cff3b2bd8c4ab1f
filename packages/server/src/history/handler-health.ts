/** Judges one handler on one release from its outcome counts. Pure: the same counts give the same verdict on every server. */

import type { HandlerOutcomes, OutcomeCounts } from "@holdfast/engine";

export type HandlerHealth = {
  readonly outcomes: Readonly<HandlerOutcomes>;
  /**
   * "waiting": calls have reached a wait and failures are normal, but the code after the wait may never have run. "unproven": too few
   * outcomes, or no earlier release to compare a high rate of terminal errors with.
   */
  readonly verdict: "healthy" | "failing" | "waiting" | "unproven";
  /** The counts against which later releases are compared. Only for a healthy handler with successes. */
  readonly baseline?: OutcomeCounts;
  /** The number of its latest calls that have all failed, if that is more than chance explains. Otherwise 0. */
  readonly failingStreak: number;
};

/** Fewer failures than this never make a handler fail, and fewer successes never outweigh later failures. */
const CALLS_MIN = 3;
/** From this many opening successes on, any number of later failures counts as an outage. Below, ten for each success. */
const OPENING_PROVEN = 20;
const STREAK_PER_SUCCESS_MAX = 10;
/** Increase over the baseline's share that is abnormal. Terminal errors are often business results, so their margin is larger. */
const MARGINS = { failed: 0.2, stalled: 0.05 };
/** The share that is abnormal without a baseline. */
const SHARES_WITHOUT_BASELINE = { failed: 0.9, stalled: 0.5 };
/** Standard errors by which a share must exceed the baseline's. */
const Z_MIN = 2.5;
const CHANCE_MAX = 0.01;

export function totalOf({ succeeded, failed, stalled }: OutcomeCounts): number {
  return succeeded + failed + stalled;
}

/**
 * A handler is healthy if its counts are normal, either in total or as they were after its first successes. The second case keeps a
 * release healthy when a dependency fails after the release has proven itself. `usual`: the baseline of the last healthy release.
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
    // An outage must not become the usual rate, and a short opening is a poor sample.
    const baseline = common.failingStreak === 0 ? normal.at(-1) : normal[0];
    return { ...common, verdict: "healthy", ...(baseline && { baseline }) };
  }
  // Invocations that wait without an error have no outcome yet, and may all succeed.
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
    // A small baseline must not excuse what would be abnormal without one.
    if (increase >= SHARES_WITHOUT_BASELINE[kind]) return true;
    const pooled = (counts[kind] + usual[kind]) / (total + usualTotal);
    return increase >= Z_MIN * Math.sqrt(pooled * (1 - pooled) * (1 / total + 1 / usualTotal));
  });
}
