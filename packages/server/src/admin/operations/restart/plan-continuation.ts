/** Finds the failure handler after which a restart from the failed step starts. */
import {
  newestSuccessor,
  failureHandlerIdOf,
  handlingCallerOf,
  type Invocation,
  type PlannedRestart,
  type Tables,
  toObjectRowKey,
} from "@holdfast/engine";

import { callFailureOf, isDeduplicatedByKey } from "../journal/command-history.ts";
import { CALL_DEPTH_MAX } from "./step-decisions.ts";

/**
 * Other callees are called again after their caller has waited. A callee with a workflow key or an idempotency key is restarted
 * before its caller, so it must itself wait for the caller's failure handler.
 */
export function planContinuation(
  tables: Tables,
  row: Readonly<Invocation>,
): NonNullable<PlannedRestart["continuation"]> {
  let failed: Readonly<Invocation> | undefined = row;
  for (
    let depth = 0;
    failed !== undefined && callFailureOf(failed) !== undefined && depth < CALL_DEPTH_MAX;
    depth++
  ) {
    const failureHandler = failureHandlerIdOf(failed);
    const handledBy: string | undefined = handlingCallerOf(failed);
    const started = failureHandler === undefined ? undefined : tables.invocations.get(failureHandler);
    const handler = started && newestSuccessor(tables, started);
    if (handler !== undefined && handler.status !== "completed" && !sharesLock(row, handler))
      return { startsAfter: handler.id };
    failed =
      handledBy !== undefined && isDeduplicatedByKey(row) ? tables.invocations.get(handledBy) : undefined;
  }
  return {};
}

/** A failure handler that needs the same lock already precedes the restart in the key's queue. */
function sharesLock({ target: one }: Readonly<Invocation>, { target: other }: Readonly<Invocation>): boolean {
  return (
    one.kind === "exclusive" && other.kind === "exclusive" && toObjectRowKey(one) === toObjectRowKey(other)
  );
}
