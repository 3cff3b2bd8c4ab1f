/** Adds the results for single invocations to the progress of a bulk action. */

import {
  groupRestartQuestions,
  HoldfastError,
  readRestartQuestions,
  type RestartPlan,
  type RestartStepCount,
  type RestartTableBuilder,
} from "@holdfast/protocol";

import { LIST_TEXT_LENGTH_MAX, truncateForList } from "../../../base/index.ts";
import type { BulkJob, BulkJobProgress } from "./bulk-job.ts";
import type { BulkItemResult } from "./bulk-slice.ts";

export const BULK_RESULTS_MAX = 100;

/** What the previews of a job have found so far. */
export type BulkPreviewTotals = {
  readonly reasons: Map<string, number>;
  readonly tally: RestartStepTally | undefined;
  readonly table: RestartTableBuilder;
  /** The names in `keep` and `rerun` that have not matched a step. */
  readonly unmatched: Set<string | number>;
};

/** Returns true if the plan must omit the invocation. Otherwise counts the preview's explanation in `reasons`. */
export function tallyBulkPreview(
  job: BulkJob,
  id: string,
  { error, skipped, plan, table: own, reason, matchedSteps = [] }: BulkItemResult,
  { reasons, tally, table, unmatched }: BulkPreviewTotals,
): boolean {
  for (const name of matchedSteps) unmatched.delete(name);
  if (own !== undefined) table.addTable(own);
  if (error !== undefined) {
    recordFailure(job, id, errorOf(error));
    return true;
  }
  // Only a dry run skips an invocation that is already on the target. A real move keeps it in the plan, because the move may
  // have to resume it.
  if (job.order.dryRun && skipped !== undefined) {
    recordSkipped(job, id, skipped);
    return true;
  }
  if (plan !== undefined) tally?.add(plan);
  if (reason !== undefined) reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
  return false;
}

/**
 * Counts the results of a slice, and returns the errors that must end the job. `below` maps an id to the number of other
 * invocations to which the action propagates from it.
 */
export function tallyBulkResults(
  job: BulkJob,
  results: ReadonlyMap<string, BulkItemResult>,
  below: ReadonlyMap<string, number>,
): HoldfastError[] {
  const faults: HoldfastError[] = [];
  for (const [id, result] of results) {
    const { error: failed, skipped, newInvocationId } = result;
    const reached = below.get(id) ?? 0;
    const error = failed === undefined ? undefined : errorOf(failed);
    if (error !== undefined && isServersFault(error)) faults.push(error);
    else if (error !== undefined) {
      recordFailure(job, id, error);
      // The table lacks the questions that arise after planning. Without it, clients show `questions`.
      if (readRestartQuestions(error).length > 0) delete job.progress.table;
      if (reached > 0) job.refusedTops.push(id);
      job.hasNewLines ||= reached > 0;
    } else if (skipped === undefined) job.progress.done += 1 + reached;
    else recordSkipped(job, id, skipped);
    if (newInvocationId === undefined) continue;
    job.hasNewLines ||= (job.progress.restarted?.length ?? 0) < BULK_RESULTS_MAX;
    tallyBulkRestart(job.progress, id, result);
  }
  return faults;
}

function errorOf({ code, message, questions = [] }: NonNullable<BulkItemResult["error"]>): HoldfastError {
  return new HoldfastError(code, { questions }, { message });
}

function recordSkipped(job: BulkJob, id: string, reason: string): void {
  const { progress } = job;
  progress.leftOutCount += 1;
  if (progress.leftOut.length >= BULK_RESULTS_MAX) return;
  progress.leftOut = [...progress.leftOut, { id, reason }];
  job.hasNewLines = true;
}

export function topBulkReasons(
  reasons: ReadonlyMap<string, number>,
): NonNullable<BulkJobProgress["reasons"]> {
  const counted = [...reasons].map(([reason, count]) => ({ reason, count }));
  return counted.toSorted((a, b) => b.count - a.count).slice(0, BULK_RESULTS_MAX);
}

export function tallyBulkRestart(progress: BulkJobProgress, id: string, result: BulkItemResult): void {
  const { newInvocationId, isWaitingForLock = false, skippedCallees = 0 } = result;
  if (newInvocationId === undefined) return;
  if (isWaitingForLock) progress.waitingForLock = (progress.waitingForLock ?? 0) + 1;
  if (skippedCallees > 0) progress.skippedCallees = (progress.skippedCallees ?? 0) + skippedCallees;
  if ((progress.restarted ??= []).length < BULK_RESULTS_MAX) progress.restarted.push({ id, newInvocationId });
}

/** Records that the action was rejected for an invocation. Rethrows errors that affect all invocations. */
function recordFailure(job: BulkJob, id: string, error: HoldfastError): void {
  if (isServersFault(error)) throw error;
  const { progress } = job;
  progress.failedCount += 1;
  const needsChoice = readRestartQuestions(error).length > 0;
  if (needsChoice) progress.needsChoiceCount = (progress.needsChoiceCount ?? 0) + 1;
  recordQuestions(job, error);
  if (progress.failed.length >= BULK_RESULTS_MAX) return;
  progress.failed.push({ id, code: error.code, message: error.message, ...(needsChoice && { needsChoice }) });
  job.hasNewLines = true;
}

/** Only a new group makes the job be stored, so after a crash, the counts can be too low. */
function recordQuestions(job: BulkJob, error: HoldfastError): void {
  // A truncated name would match no step. The failure still lists the invocation.
  const added = readRestartQuestions(error)
    .filter(({ name }) => name.length <= LIST_TEXT_LENGTH_MAX)
    .map((question) => ({ ...question, reason: truncateForList(question.reason) }));
  if (added.length === 0) return;
  const { questions = [] } = job.progress;
  job.progress.questions = groupRestartQuestions([...questions, ...added]);
  job.hasNewLines ||= job.progress.questions.length > questions.length;
}

/** Returns true for errors that would also occur for all remaining invocations. */
function isServersFault(error: HoldfastError): boolean {
  return error.status >= 500 || error.code === "overloaded";
}

const NAMES_MAX = 100;

/** Aggregates the plans of many restarts by step name. */
export class RestartStepTally {
  readonly #steps = new Map<string, { -readonly [Name in keyof RestartStepCount]: RestartStepCount[Name] }>();

  get steps(): readonly RestartStepCount[] {
    return [...this.#steps.values()];
  }

  add(plan: RestartPlan): void {
    const all = (["kept", "again"] as const).flatMap((fate) => plan[fate].map((step) => ({ ...step, fate })));
    for (const { type, name: own, detail, choiceName, fate, succeeded, sameKey } of all.toSorted(
      (a, b) => a.commandIndex - b.commandIndex,
    )) {
      // Use the detail as the name only for calls. The detail of a wait contains its time, which differs between
      // invocations.
      const name = own ?? (type === "Call" || type === "OneWayCall" ? detail : undefined) ?? type;
      const counted = this.#steps.get(name) ?? { name, kept: 0, again: 0, sameKey: 0 };
      if (this.#steps.size < NAMES_MAX) this.#steps.set(name, counted);
      counted[fate] += 1;
      if (choiceName !== undefined) counted.choiceName ??= choiceName;
      if (fate === "again" && !succeeded) counted.failed = (counted.failed ?? 0) + 1;
      if (sameKey === true) counted.sameKey += 1;
    }
  }
}
