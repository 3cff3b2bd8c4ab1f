/** Adds the results for single invocations to the progress of a bulk action. */

import {
  groupQuestions,
  HoldfastError,
  restartQuestionsOf,
  type RestartPlan,
  type RestartStepCount,
} from "@holdfast/protocol";

import { LISTED_LENGTH_MAX, listed } from "../../base/shown-length.ts";
import type { Job, Progress } from "./bulk-job.ts";
import type { StepResult } from "./bulk-steps.ts";

export const SHOWN_MAX = 100;

/** What the previews of a job have found so far. */
export type Previews = {
  readonly reasons: Map<string, number>;
  readonly tally: StepTally | undefined;
  /** The names in `keep` and `rerun` that have not matched a step. */
  readonly unmatched: Set<string | number>;
};

/** Returns true if the plan must omit the invocation. Otherwise counts the preview's explanation in `reasons`. */
export function notePreview(
  job: Job,
  id: string,
  { error, skipped, plan, reason, matchedSteps = [] }: StepResult,
  { reasons, tally, unmatched }: Previews,
): boolean {
  if (error !== undefined) {
    noteFailure(job, id, errorOf(error));
    return true;
  }
  // Only a dry run skips an invocation that is already on the target. A real move keeps it in the plan, because the move may
  // have to resume it.
  if (job.order.dryRun && skipped !== undefined) {
    noteSkipped(job, id, skipped);
    return true;
  }
  for (const name of matchedSteps) unmatched.delete(name);
  if (plan !== undefined) tally?.add(plan);
  if (reason !== undefined) reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
  return false;
}

/**
 * Counts the results of a slice, and returns the errors that must end the job. `below` maps an id to the number of other
 * invocations to which the action propagates from it.
 */
export function noteResults(
  job: Job,
  results: ReadonlyMap<string, StepResult>,
  below: ReadonlyMap<string, number>,
): HoldfastError[] {
  const faults: HoldfastError[] = [];
  for (const [id, result] of results) {
    const { error: failed, skipped, newInvocationId } = result;
    const reached = below.get(id) ?? 0;
    const error = failed === undefined ? undefined : errorOf(failed);
    if (error !== undefined && isServersFault(error)) faults.push(error);
    else if (error !== undefined) {
      noteFailure(job, id, error);
      if (reached > 0) job.refusedTops.push(id);
      job.hasNewLines ||= reached > 0;
    } else if (skipped === undefined) job.progress.done += 1 + reached;
    else noteSkipped(job, id, skipped);
    if (newInvocationId === undefined) continue;
    job.hasNewLines ||= (job.progress.restarted?.length ?? 0) < SHOWN_MAX;
    noteRestart(job.progress, id, result);
  }
  return faults;
}

function errorOf({ code, message, questions = [] }: NonNullable<StepResult["error"]>): HoldfastError {
  return new HoldfastError(code, { questions }, { message });
}

function noteSkipped(job: Job, id: string, reason: string): void {
  const { progress } = job;
  progress.leftOutCount += 1;
  if (progress.leftOut.length >= SHOWN_MAX) return;
  progress.leftOut = [...progress.leftOut, { id, reason }];
  job.hasNewLines = true;
}

export function mostFrequent(reasons: ReadonlyMap<string, number>): NonNullable<Progress["reasons"]> {
  const counted = [...reasons].map(([reason, count]) => ({ reason, count }));
  return counted.toSorted((a, b) => b.count - a.count).slice(0, SHOWN_MAX);
}

export function noteRestart(progress: Progress, id: string, result: StepResult): void {
  const { newInvocationId, isWaitingForLock = false, skippedCallees = 0 } = result;
  if (newInvocationId === undefined) return;
  if (isWaitingForLock) progress.waitingForLock = (progress.waitingForLock ?? 0) + 1;
  if (skippedCallees > 0) progress.skippedCallees = (progress.skippedCallees ?? 0) + skippedCallees;
  if ((progress.restarted ??= []).length < SHOWN_MAX) progress.restarted.push({ id, newInvocationId });
}

/** Records that the action was rejected for an invocation. Rethrows errors that affect all invocations. */
function noteFailure(job: Job, id: string, error: HoldfastError): void {
  if (isServersFault(error)) throw error;
  const { progress } = job;
  progress.failedCount += 1;
  noteQuestions(job, error);
  if (progress.failed.length >= SHOWN_MAX) return;
  progress.failed.push({ id, code: error.code, message: error.message });
  job.hasNewLines = true;
}

/** Only a new group makes the job be stored, so after a crash, the counts can be too low. */
function noteQuestions(job: Job, error: HoldfastError): void {
  // A truncated name would match no step. The failure still lists the invocation.
  const added = restartQuestionsOf(error)
    .filter(({ name }) => name.length <= LISTED_LENGTH_MAX)
    .map((question) => ({ ...question, reason: listed(question.reason) }));
  if (added.length === 0) return;
  const { questions = [] } = job.progress;
  job.progress.questions = groupQuestions([...questions, ...added]);
  job.hasNewLines ||= job.progress.questions.length > questions.length;
}

/** Returns true for errors that would also occur for all remaining invocations. */
function isServersFault(error: HoldfastError): boolean {
  return error.status >= 500 || error.code === "overloaded";
}

const NAMES_MAX = 100;

/** Aggregates the plans of many restarts by step name. */
export class StepTally {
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
