/**
 * Reserves the id of a workflow's next run, for a caller who asks for it before the run begins. The reservation is a promise with
 * random bytes, from which the proposer derives the id. So it is durable, the first of two wins, and it ends with its run or expires.
 */
import { hashBytes } from "../hash.ts";
import { objectKeyOf, type ObjectName, type Tables } from "../tables/tables.ts";

export const NEXT_RUN_PROMISE = "holdfast.next-run";

/** A text that no other run of this key has. Undefined without a reservation, or if a run has taken it. */
export function reservationOf(tables: Tables, workflow: ObjectName): string | undefined {
  const object = tables.objects.get(objectKeyOf(workflow));
  const promise = object?.runId === undefined ? object?.promises.get(NEXT_RUN_PROMISE) : undefined;
  if (promise?.result?.kind !== "value") return undefined;
  return `${promise.settledAt}.${hashBytes(promise.result.value)}`;
}
