/** `GET /invocations/failures`: what goes wrong, in groups of one cause. Of the last 24 hours, unless another time is asked for. */

import type { BulkRequest } from "./admin/actions.ts";
import type { InvocationFilter } from "./invocation-filter.ts";
import type { TagValues } from "./tags.ts";

export type FailureReport = {
  /** The time in which failures are counted. */
  readonly after: string;
  readonly until: string;
  /** The largest group first. */
  readonly items: readonly FailureGroupInfo[];
  /** The newest deployment, if there was one before. */
  readonly lastDeployment?: { readonly id: string; readonly at: string };
  /** Set if there are too many to look at all of them: older ones than this are not counted, unless they are still retried. */
  readonly completeSince?: string;
  /** True if the store cannot be written at present, as on a full disk: the newest failures are missing then. */
  readonly isOld?: boolean;
};

/** Failures with the same message, but for ids, numbers, addresses and quoted values, at the same place of the same handler. */
export type FailureGroupInfo = {
  /** For the filter `failureGroup`. */
  readonly id: string;
  readonly service: string;
  readonly handler: string;
  /** The command that failed: "step charge", "call bank/charge". Absent if it was the handler itself. */
  readonly where?: string;
  /** Of the newest. */
  readonly message: string;
  /** They were cancelled or killed, or what they called was. No deployment is to blame for that. */
  readonly byRequest?: boolean;
  /** Invocations that failed within the time. */
  readonly count: number;
  /** Those of them that are retried or paused. The others have ended. */
  readonly open: number;
  /** Those that have ended, and were run again since. */
  readonly repeated: number;
  /** Who is hit: for each tag of those that are counted, how many values it has, and the five most frequent. */
  readonly tags?: Readonly<Record<string, TagValues>>;
  /** First and newest failure, also outside of the time. */
  readonly since: string;
  readonly newest: string;
  /** The counts of 24 equal parts of the time. */
  readonly parts: readonly number[];
  /** The deployments on which it occurred, the one with the first failure first. */
  readonly deployments: ReadonlyArray<{
    readonly id: string;
    readonly count: number;
    readonly since: string;
  }>;
  /** The deployment with which it began: the same handler ran before that without this failure, or did not exist. */
  readonly newWith?: { readonly id: string; readonly at: string };
};

/**
 * The bulk actions that try failed invocations once more, to be run one after the other: what has ended runs again from its failed step,
 * and what is retried or paused goes on now. In the other order, the first would find what the second has let fail for good.
 */
export function tryAgain(filter: InvocationFilter): readonly BulkRequest[] {
  return [
    { action: "restart", filter: { ...filter, result: "failure" }, fromCommand: "failed" },
    { action: "resume", filter: { ...filter, status: ["paused", "backing-off"] } },
  ];
}
