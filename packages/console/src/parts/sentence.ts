import type { InvocationSummary } from "@holdfast/client";
import { capitalized, inOneLine, invocationNote, shortText } from "@holdfast/protocol";

/** It stands in headings and rows. The page of the invocation has more of a failure below. */
const LENGTH_MAX = 500;

/** Why the invocation does not go on, or the failure with which it ended. Empty if there is nothing to say. */
export function sentenceOf(summary: InvocationSummary): string {
  const note = inOneLine(shortText(invocationNote(summary), LENGTH_MAX));
  // The message of a failure stays as it was written.
  return summary.status === "completed" ? note : capitalized(note);
}
