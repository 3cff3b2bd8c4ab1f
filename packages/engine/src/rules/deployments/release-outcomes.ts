/**
 * Counts the outcomes of invocations for the release that runs them. The counts are part of the state machine, so they are exact after
 * a crash or failover, and they outlive the invocations' retention. The server derives a release's health from them.
 */

import type { HandlerOutcomeCounts } from "../../release-rows.ts";
import type { Invocation } from "../../rows.ts";
import { RELEASE_BASELINE_SUCCESSES, RELEASE_HANDLERS_MAX } from "../../settings.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { wasTerminated } from "../core/endings.ts";
import { deployedRelease } from "./releases.ts";

/**
 * Counts the invocation as stalled. Call this when the handler or one of its steps has had a retryable error. An invocation
 * counts once per release until it recovers.
 */
export function countStalledOnRelease(context: ApplyContext, row: Invocation): void {
  const found = editOutcomes(context, row);
  if (found === undefined || row.extras?.stalledOn === found.release || row.cancelledInAttempt > 0) return;
  setExtras(row, { stalledOn: found.release });
  found.outcomes.stalled += 1;
  extendStreak(context, found.outcomes);
}

/**
 * Removes the invocation from the stalled count. Call this when it has made progress. Progress on another release, or after
 * a cancellation, does not lower the count.
 */
export function uncountStalledOnRelease(context: ApplyContext, row: Invocation): void {
  const stalledOn = row.extras?.stalledOn;
  if (stalledOn === undefined) return;
  setExtras(row, { stalledOn: undefined });
  const found = editOutcomes(context, row);
  if (found?.release === stalledOn && row.cancelledInAttempt === 0) found.outcomes.stalled -= 1;
}

/** Counts the invocation's first suspension. Call this before it enters the status "suspended". */
export function countReleaseSuspension(context: ApplyContext, row: Invocation): void {
  if (row.breaks.some(({ why }) => why === "suspended")) return;
  const found = editOutcomes(context, row);
  if (found !== undefined) found.outcomes.suspended += 1;
}

/** Counts the invocation's outcome. Call this once its result is set. */
export function countReleaseOutcome(context: ApplyContext, row: Invocation): void {
  if (row.extras?.isOutdated === true) return;
  const isFailure = row.result?.kind === "failure";
  if (!isFailure) uncountStalledOnRelease(context, row);
  if (row.extras?.stalledOn !== undefined) {
    // The invocation was killed or ran out of attempts, so it stays counted as stalled.
    setExtras(row, { stalledOn: undefined });
    return;
  }
  const outcomes = wasTerminated(row) ? undefined : editOutcomes(context, row)?.outcomes;
  if (outcomes === undefined) return;
  if (isFailure) {
    outcomes.failed += 1;
    extendStreak(context, outcomes);
    return;
  }
  outcomes.succeeded += 1;
  outcomes.streak = 0;
  const { succeeded, failed, stalled } = outcomes;
  if (succeeded <= RELEASE_BASELINE_SUCCESSES) outcomes.opening = { succeeded, failed, stalled };
}

function extendStreak({ at }: ApplyContext, outcomes: HandlerOutcomeCounts): void {
  if (outcomes.streak === 0) outcomes.streakSince = at;
  outcomes.streak += 1;
  outcomes.lastFailureAt = at;
}

/**
 * Returns the counts of the invocation's handler, for editing. Returns undefined if the invocation has no deployment, or its
 * release is not in the history.
 */
function editOutcomes(
  { tables }: ApplyContext,
  { deployment, target: { service, handler } }: Readonly<Invocation>,
): { readonly release: number; readonly outcomes: HandlerOutcomeCounts } | undefined {
  const key = tables.releasesKey(service);
  if (!tables.hasBehavior("releaseHistory") || tables.releases.get(key) === undefined) return undefined;
  const release = deployedRelease(tables.releases.edit(key), deployment);
  if (release === undefined) return undefined;
  let outcomes = release.handlers.find((each) => each.handler === handler);
  if (outcomes === undefined) {
    if (release.handlers.length >= RELEASE_HANDLERS_MAX) return undefined;
    const none = { succeeded: 0, failed: 0, stalled: 0 };
    outcomes = { handler, ...none, suspended: 0, opening: none, streak: 0, streakSince: 0, lastFailureAt: 0 };
    release.handlers.push(outcomes);
  }
  return { release: release.number, outcomes };
}
