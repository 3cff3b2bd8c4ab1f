/** The release history of a service: one row, stored as JSON. Field names are part of the store format. */

import type { ReleaseCause } from "@holdfast/protocol";

/** Outcomes of invocations on one release. Cancelled and killed invocations are not counted. */
export type OutcomeCounts = {
  succeeded: number;
  /** Completed with a terminal error. */
  failed: number;
  /** Had a retryable error, and have not made progress on this release since. Moving or killing them does not lower the count. */
  stalled: number;
};

export type HandlerOutcomes = OutcomeCounts & {
  readonly handler: string;
  /** Invocations that reached their first wait. For long workflows this is the only early evidence. */
  suspended: number;
  /** The counts as of the latest of the first `OPENING_SUCCESSES` successes. A later outage does not change them. */
  opening: OutcomeCounts;
  /** Invocations that have failed or stalled since the last success. */
  streak: number;
  /** When the streak began, and when it last grew. 0 before the first failure. */
  streakSince: number;
  lastFailureAt: number;
};

/** One version of the service's code at one deployment. The deployment's newest release is the code that it serves now. */
export type StoredRelease = {
  /** Counts from 1 within the service, in the order in which the code was registered. */
  readonly number: number;
  readonly deployment: string;
  readonly registeredAt: number;
  /** The label given at registration. */
  readonly label?: string;
  /** The name that the SDK reported at registration. */
  readonly reported?: string;
  /** Derived from a deployment that was registered before histories were kept. Its earlier outcomes are not counted. */
  readonly reconstructed?: true;
  readonly handlers: HandlerOutcomes[];
};

/** From `at` on, new calls went to the release with this number. */
export type StoredReleaseChange = {
  readonly at: number;
  readonly release: number;
  readonly cause: ReleaseCause;
};

/** Both lists are oldest first. The last change names the current release, which is always in `releases`. */
export type ReleaseHistoryRow = { releases: StoredRelease[]; changes: StoredReleaseChange[] };
