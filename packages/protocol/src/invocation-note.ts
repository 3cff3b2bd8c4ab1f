/** Says in one sentence why an invocation does not run, or with which failure it ended. The command line and the console show it. */
import type { InvocationSummary } from "./admin/invocations.ts";

/** Empty if there is nothing to say. */
export function invocationNote({ failure, reason, waitingFor, cancelRequested }: InvocationSummary): string {
  // Older servers send no sentence.
  const why = failure?.message ?? reason?.text ?? waitingFor?.[0]?.detail;
  const parts = [cancelRequested === true ? "cancel requested" : undefined, why];
  return parts.filter((part) => part !== undefined).join("; ");
}
