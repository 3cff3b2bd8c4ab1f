/** Reads how an invocation ended. `lifecycle/record-ending.ts` records it. */
import {
  type CancelReason,
  FAILED_UNDOS_KEY,
  type InvocationEnding,
  readCancelReason,
} from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import { inferEnding } from "./ending-adapter.ts";

type Ended = Readonly<Pick<Invocation, "result" | "cancelledInAttempt" | "extras">>;
export type StopEnding = Exclude<InvocationEnding, "succeeded" | "failed" | "timed-out">;

/** Returns undefined while the invocation is in flight. */
export function endingOf(row: Ended): InvocationEnding | undefined {
  if (row.result?.kind !== "failure") return row.result && "succeeded";
  return row.extras?.endedAs ?? inferEnding(row, row.result.failure);
}

export function isStopEnding(ending: InvocationEnding | undefined): ending is StopEnding {
  return ending === "cancelled" || ending === "killed" || ending === "replaced" || ending === "dropped";
}

/** Returns true if the invocation ended because its work was no longer wanted. */
export function wasTerminated(row: Ended): boolean {
  return isStopEnding(endingOf(row));
}

/** Returns true if the invocation failed because of its own deadline or that of a callee. */
export function hasTimedOut(row: Ended): boolean {
  return endingOf(row) === "timed-out";
}

export function hasFailedPermanently(row: Ended): boolean {
  if (row.result?.kind !== "failure" || wasTerminated(row)) return false;
  // Editions without recorded endings did not count a handler that threw the error of a lost race.
  return row.extras?.endedAs !== undefined || invocationCancelReason(row) !== "race";
}

export function hasFailedCleanup(row: Ended): boolean {
  return row.extras?.hasFailedCleanup === true || listsFailedUndos(row);
}

export function listsFailedUndos({ result }: Pick<Ended, "result">): boolean {
  return (
    result?.kind === "failure" && result.failure.metadata?.some(([key]) => key === FAILED_UNDOS_KEY) === true
  );
}

export function invocationCancelReason({ result, extras }: Ended): CancelReason | undefined {
  return result?.kind === "failure" ? (readCancelReason(result.failure) ?? extras?.cancelReason) : undefined;
}
