import type { JournalEntryInfo } from "./admin/invocations.ts";

/** Describes how often a step was executed, such as "once", "3 times" or "1 or 2 times". Returns undefined for other entries. */
export function formatExecutionCount(entry: JournalEntryInfo): string | undefined {
  const { executions, executionsUnknown = 0 } = entry;
  if (executions === undefined) return undefined;
  if (executionsUnknown > 0)
    return `${executions} ${executionsUnknown === 1 ? "or" : "to"} ${executions + executionsUnknown} times`;
  if (executions === 0) return "in an earlier run";
  return executions === 1 ? "once" : `${executions} times`;
}
