/**
 * Reserves the id of a workflow's next run, for a caller that requests the id before the run starts. The reservation is a
 * durable promise whose value is random bytes, from which the proposer derives the id. As with any promise, the first writer
 * wins. The reservation is removed with its run, or expires if no run starts.
 */
import { hashBytes } from "../../hash.ts";
import { toObjectKey, type ObjectName, type Tables } from "../../tables/tables.ts";

export const NEXT_RUN_PROMISE = "holdfast.next-run";

/**
 * Returns a string that identifies the reservation and is unique among the runs of this key. Returns undefined if there is
 * no reservation, or if a run has already used it.
 */
export function nextRunReservation(tables: Tables, workflow: ObjectName): string | undefined {
  const object = tables.objects.get(toObjectKey(workflow));
  const promise = object?.runId === undefined ? object?.promises.get(NEXT_RUN_PROMISE) : undefined;
  if (promise?.result?.kind !== "value") return undefined;
  return `${promise.settledAt}.${hashBytes(promise.result.value)}`;
}
