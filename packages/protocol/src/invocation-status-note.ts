/** Summarizes in one sentence why an invocation is not running, or how it failed. The CLI and the console show this note. */
import type { InvocationSummary } from "./admin/invocations.ts";

/** Returns the note, or "" if there is nothing to report. */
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
