/** The release history of a service: one row, stored as JSON. Field names are part of the store format. */

import type { ReleaseSwitchCause } from "@holdfast/protocol";

/** Outcomes of invocations on one release. Cancelled and killed invocations are not counted. */
export type ReleaseOutcomeCounts = {
  succeeded: number;
  /** Invocations that completed with a terminal error. */
  failed: number;
  /**
   * The number of invocations that had a retryable error and have made no progress on this release since then. Moving or
   * killing such an invocation does not lower the count.
   */
  stalled: number;
};

export type HandlerOutcomeCounts = ReleaseOutcomeCounts & {
  readonly handler: string;
  /**
   * The number of invocations that reached their first wait. For long workflows, this is the only early sign that the
   * release works.
   */
  suspended: number;
  /**
   * A snapshot of the counts, updated at each of the first `RELEASE_BASELINE_SUCCESSES` successes and then frozen. A later outage
   * does not change it.
   */
  opening: ReleaseOutcomeCounts;
  /** The number of invocations that have failed or stalled since the last success. */
  streak: number;
  /** The times at which the streak started and last grew. 0 before the first failure. */
  streakSince: number;
  lastFailureAt: number;
};

/** One version of the service's code at one deployment. The deployment's newest release is the code that it serves now. */
export type StoredRelease = {
  /** The release's number within the service, starting at 1, in registration order. */
  readonly number: number;
  readonly deployment: string;
  readonly registeredAt: number;
  /** The label given at registration. */
  readonly label?: string;
  /** The name that the SDK reported at registration. */
  readonly reported?: string;
  /** Set if the release was registered with a replay check. Only then may delayed and queued calls be replayed against it. */
  readonly checksCalls?: true;
  /**
   * Set if the release was derived from a deployment registered before release histories existed. Its earlier outcomes are
   * not counted.
   */
  readonly reconstructed?: true;
  readonly handlers: HandlerOutcomeCounts[];
};

/** Records that new calls were routed to release number `release`, starting at `at`. */
export type StoredReleaseSwitch = {
  readonly at: number;
  readonly release: number;
  readonly cause: ReleaseSwitchCause;
};

/**
 * The release history of a service. Both lists are sorted oldest first. The last change refers to the current release, which
 * is always in `releases`.
 */
export type ReleaseHistoryRow = { releases: StoredRelease[]; changes: StoredReleaseSwitch[] };
