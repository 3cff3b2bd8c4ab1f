import type { BulkProgress, BulkRequest, InvocationFilter, InvocationSummary } from "@holdfast/client";
import { callActionInfo, type InvocationAction, type InvocationStatus } from "@holdfast/protocol";

export type BulkActionSpec = {
  readonly name: string;
  readonly request: Omit<BulkRequest, "filter">;
  /** The statuses that the action applies to. Invocations with other statuses are left unchanged. */
  readonly statuses: readonly InvocationStatus[];
  /** Returns the action as an imperative, such as "Kill 3". */
  readonly toDo: (what: string) => string;
  /** The past participle that follows a count, such as "killed". */
  readonly done: string;
  /**
   * The warning shown in the confirmation dialog. If there is no warning, the action runs on individually selected rows
   * without confirmation.
   */
  readonly warning?: string;
};

export const BULK_RETRY: BulkActionSpec = {
  name: "Retry now",
  request: { action: "resume" },
  statuses: ["backing-off"],
  toDo: (what) => `Retry ${what} now`,
  done: "retried",
};
export const BULK_START: BulkActionSpec = {
  name: "Start now",
  request: { action: "reschedule" },
  statuses: callActionInfo("reschedule").appliesTo,
  toDo: (what) => `Start ${what} now`,
  done: "started",
  warning: "The handlers run immediately instead of at their scheduled times.",
};
export const BULK_RESCHEDULE: BulkActionSpec = {
  name: "Reschedule",
  // This is only the initial delay. The operator can change it.
  request: { action: "reschedule", delay: "1d" },
  statuses: callActionInfo("reschedule").appliesTo,
  toDo: (what) => `Reschedule ${what}`,
  done: "rescheduled",
  warning: "All of these invocations will start at the same time.",
};
export const BULK_PAUSE: BulkActionSpec = {
  name: "Pause",
  request: { action: "pause" },
  statuses: callActionInfo("pause").appliesTo,
  toDo: (what) => `Pause ${what}`,
  done: "paused",
};
export const BULK_RESUME: BulkActionSpec = {
  name: "Resume",
  request: { action: "resume" },
  statuses: callActionInfo("resume").appliesTo,
  toDo: (what) => `Resume ${what}`,
  done: "resumed",
};
const BULK_RESUME_ON_DEPLOYMENT: BulkActionSpec = {
  ...BULK_RESUME,
  name: "Resume on deployment",
  warning:
    "The journals are not checked against another deployment's code. To check them first, move the invocations, and then resume them.",
};
export const BULK_CANCEL: BulkActionSpec = {
  name: "Cancel",
  request: { action: "cancel" },
  statuses: callActionInfo("cancel").appliesTo,
  toDo: (what) => `Cancel ${what}`,
  done: "cancelled",
  warning:
    "Each handler's next wait throws an error, so that it can undo its work. Calls that it is waiting for are cancelled too.",
};
export const BULK_KILL: BulkActionSpec = {
  name: "Kill",
  request: { action: "kill" },
  statuses: callActionInfo("kill").appliesTo,
  toDo: (what) => `Kill ${what}`,
  done: "killed",
  warning:
    "The invocations and the calls that they are waiting for stop immediately. Undo steps do not run. To allow cleanup, cancel them instead.",
};
export const BULK_RESTART: BulkActionSpec = {
  name: "Restart",
  // A selection is sent as IDs, for which the server would otherwise also restart stopped and replaced work.
  request: { action: "restart", includeSkipped: false },
  statuses: callActionInfo("restart").appliesTo,
  toDo: (what) => `Restart ${what}`,
  done: "restarted",
  warning:
    "New invocations repeat all steps, including those that succeeded. The original invocations are not changed.",
};

export const BULK_RESTART_ACTION_SPEC: BulkActionSpec = {
  ...BULK_RESTART,
  name: "Restart from failed step",
  request: { ...BULK_RESTART.request, fromCommand: "failed" },
  warning:
    "New invocations keep the steps that succeeded and run the remaining steps. The original invocations are not changed.",
};
export const BULK_MOVE: BulkActionSpec = {
  name: "Move to deployment",
  request: { action: "move" },
  statuses: callActionInfo("move").appliesTo,
  toDo: (what) => `Move ${what}`,
  done: "moved",
  warning:
    "Each journal is replayed against the chosen deployment's code, without executing any step. Incompatible invocations stay on their current deployment.",
};

/**
 * The buttons for a selection in the list, ordered from harmless to irreversible. The type requires every action, so that a
 * new one is not forgotten.
 */
const BY_ACTION: Readonly<Record<InvocationAction, readonly BulkActionSpec[]>> = {
  resume: [BULK_RETRY, BULK_RESUME, BULK_RESUME_ON_DEPLOYMENT],
  reschedule: [BULK_START, BULK_RESCHEDULE],
  pause: [BULK_PAUSE],
  move: [BULK_MOVE],
  restart: [BULK_RESTART_ACTION_SPEC, BULK_RESTART],
  cancel: [BULK_CANCEL],
  kill: [BULK_KILL],
  purge: [],
  "complete-step": [],
  "resolve-commit": [],
  "abandon-calls": [],
  "record-outcome": [],
};

export const BULK_ACTIONS: readonly BulkActionSpec[] = Object.values(BY_ACTION).flat();

/** Returns true if the console offers a repair. The repair's plan decides whether the invocation needs one. */
export function mayNeedRepair({ status, result, endedBy }: InvocationSummary): boolean {
  return status === "paused" || (result === "failure" && endedBy === undefined);
}

/**
 * Builds the bulk request. Its filter is restricted to the statuses that the action applies to. Without that restriction,
 * the server would report a rejection for every other invocation.
 */
export function toBulkRequest({ request, statuses }: BulkActionSpec, filter: InvocationFilter): BulkRequest {
  const status = filter.status?.filter((each) => statuses.includes(each)) ?? statuses;
  return { ...request, filter: { ...filter, status } };
}

/** Narrows a filter to the invocations that existed at its dry run, so that a confirmed action skips those created since. */
export function limitToDryRunMatches(
  filter: InvocationFilter,
  dryRun: Pick<BulkProgress, "startedAt"> | undefined,
): InvocationFilter {
  if (dryRun === undefined || filter.ids !== undefined) return filter;
  const afterDryRun = Date.parse(dryRun.startedAt) + 1;
  const before =
    filter.createdBefore === undefined
      ? afterDryRun
      : Math.min(afterDryRun, Date.parse(filter.createdBefore));
  return { ...filter, createdBefore: new Date(before).toISOString() };
}
