/** What a job does and how far it is, in words. */
import type { BulkProgress } from "@holdfast/client";
import { actionInfo } from "@holdfast/protocol";

import { shownCount } from "../parts/names.tsx";

/** "Cancel 412 invocations" */
export function jobHeading({ action, matched }: BulkProgress): string {
  return `${actionInfo(action).title} ${shownCount(matched)} ${matched === 1 ? "invocation" : "invocations"}`;
}

export function jobSentence({ finished, stopped, failedCount }: BulkProgress): string {
  if (!finished) return stopped === undefined ? "Goes on" : "Stops";
  if (stopped !== undefined) return `Ended early: ${stopped}`;
  return failedCount === 0 ? "Done" : `Done, ${shownCount(failedCount)} refused`;
}

export function whoOrdered({ by }: BulkProgress): string {
  return by?.name ?? by?.role ?? "somebody";
}
