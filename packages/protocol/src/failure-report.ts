/** The response of `GET /invocations/failures`: failures grouped by cause. It covers the last 24 hours by default. */

import type { BulkRequest, RestartChoices } from "./admin/actions.ts";
import type { InvocationFilter } from "./invocation-filter.ts";
import type { TagValueDistribution } from "./tags.ts";

export type FailureReport = {
  /** The time range in which failures are counted. */
  readonly after: string;
  readonly until: string;
  /** The largest group first. */
  readonly items: readonly FailureGroupInfo[];
  /** The newest deployment. Absent if there is no earlier deployment. */
  readonly lastDeployment?: { readonly id: string; readonly at: string };
  /** Set if there are too many failures to scan. Failures before this time are counted only if they are still being retried. */
  readonly completeSince?: string;
  /** True if the store is currently not writable, for example because the disk is full. The newest failures are then missing. */
  readonly isOld?: boolean;
};

/**
 * A group of failures that occurred at the same place in the same handler and have the same message. Ids, numbers, addresses
 * and quoted values in the message are ignored.
 */
export type FailureGroupInfo = {
  /** The value for the `failureGroup` filter. */
  readonly id: string;
  readonly service: string;
  readonly handler: string;
  /** The command that failed, such as "step charge" or "call bank/charge". Absent if the handler itself failed. */
  readonly where?: string;
  /** The message of the newest failure. */
  readonly message: string;
  /** True if the invocations or their callees were cancelled or killed. Such failures are not attributed to a deployment. */
  readonly byRequest?: boolean;
  /** The number of invocations that failed in the time range. */
  readonly count: number;
  /** How many of them are retrying or paused. The others have completed. */
  readonly open: number;
  /** How many of them have completed and have since been restarted. */
  readonly repeated: number;
  /** The tags of the counted invocations. For each tag, the number of distinct values and the five most frequent ones. */
  readonly tags?: Readonly<Record<string, TagValueDistribution>>;
  /** The times of the first and the newest failure, which may be outside the time range. */
  readonly since: string;
  readonly newest: string;
  /** A histogram of the failures, with the time range divided into 24 equal intervals. */
  readonly parts: readonly number[];
  /** The deployments on which the failure occurred, ordered by first occurrence. */
  readonly deployments: ReadonlyArray<{
    readonly id: string;
    readonly count: number;
    readonly since: string;
  }>;
  /**
   * The deployment that introduced the failure. On earlier deployments, the handler either ran without this failure or did
   * not exist.
   */
  readonly newWith?: { readonly id: string; readonly at: string };
};

/**
 * Returns the bulk actions that retry failed invocations. Run them in order. The first restarts completed invocations from
 * their failed step. The second resumes invocations that are retrying or paused. If the order were reversed, an invocation
 * that failed permanently after being resumed would also be restarted.
 */
export function bulkRetryRequests(
  filter: InvocationFilter,
  choices: RestartChoices = {},
): readonly BulkRequest[] {
  return [
    { action: "restart", filter: { ...filter, result: "failure" }, fromCommand: "failed", ...choices },
    { action: "resume", filter: { ...filter, status: ["paused", "backing-off"] } },
  ];
}
