/** Describes invocations and their steps, for the CLI and the console. */
import type { InvocationSummary, JournalEntryInfo } from "./invocations.ts";

/** Summarizes in one sentence why an invocation is not running, or how it failed. Returns "" if there is nothing to report. */
export function invocationStatusNote({
  failure,
  reason,
  waitingFor,
  cancelRequested,
}: InvocationSummary): string {
  // Older servers do not send `reason`.
  const why = failure?.message ?? reason?.text ?? waitingFor?.[0]?.detail;
  const parts = [cancelRequested === true ? "cancel requested" : undefined, why];
  return parts.filter((part) => part !== undefined).join("; ");
}

/** Describes how often a step was executed, such as "once", "3 times" or "1 or 2 times". Returns undefined for other entries. */
export function formatExecutionCount(entry: JournalEntryInfo): string | undefined {
  const { executions, executionsUnknown = 0 } = entry;
  if (executions === undefined) return undefined;
  if (executionsUnknown > 0)
    return `${executions} ${executionsUnknown === 1 ? "or" : "to"} ${executions + executionsUnknown} times`;
  if (executions === 0 && entry.completed === true) return "in an earlier run";
  return executions === 1 ? "once" : `${executions} times`;
}
