import type { InvocationSummary } from "@holdfast/client";
import { capitalize, toSingleLine, invocationStatusNote, truncateText } from "@holdfast/protocol";

/**
 * The maximum length of a sentence in a heading or row. A longer failure message is shown in a separate section of the
 * invocation's page.
 */
const LENGTH_MAX = 500;

/** Returns why the invocation is waiting, or the failure that it completed with. Returns an empty string if there is neither. */
export function statusText(summary: InvocationSummary): string {
  const note = toSingleLine(truncateText(invocationStatusNote(summary), LENGTH_MAX));
  // A failure message keeps its original capitalization.
  return summary.status === "completed" ? note : capitalize(note);
}
