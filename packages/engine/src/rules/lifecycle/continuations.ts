/**
 * A restart from the failed step *continues* its original, and is the same work. It joins the original's call group, and
 * starts after the original's failure handler. `newestContinuation` finds it for cancellations, signals and idempotency keys.
 */
import type { RestartContinuation } from "../../log-record.ts";
import type { Invocation } from "../../rows.ts";
import { addCallWaiter } from "../calls/waiters.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { setQueueOptions } from "../core/request-fields.ts";
import { watchReplacements, callGroupKey } from "../dispatch/call-groups.ts";
import { FAILURE_HANDLER_WAIT_ID, beginFailureHandlerWait } from "../dispatch/held-restarts.ts";
import { sendToPartition } from "../partitions/partition-outbox.ts";
import { holdsIdempotencyKey } from "../restarts/failure-retention.ts";
import { markContinuation } from "../restarts/restart-fields.ts";

/** Call before the restart is admitted. */
export function continueOriginal(
  context: ApplyContext,
  original: Readonly<Invocation>,
  row: Invocation,
  { startsAfter }: RestartContinuation,
): void {
  markContinuation(row, holdsIdempotencyKey(original));
  if (callGroupKey(original) !== undefined) {
    const { singleton, debounceMs, group } = original.extras?.queueing ?? {};
    const options = {
      ...(singleton && { singleton }),
      ...(debounceMs && { debounceMs }),
      ...(group !== undefined && { group }),
    };
    setQueueOptions(row, { ...row.extras?.queueing, ...options });
    watchReplacements(context.tables, row);
  }
  if (startsAfter !== undefined) awaitFailureHandler(context, row, startsAfter);
}

/** The wait is an attach without a command. `endFailureHandlerWait` receives its result. */
function awaitFailureHandler(context: ApplyContext, row: Invocation, id: string): void {
  const { tables } = context;
  const owner = tables.partitions.remoteOwnerOf(id);
  if (owner === undefined && tables.inFlight(id) === undefined) return;
  beginFailureHandlerWait(row, id);
  const waiter = { id: row.id, completionId: FAILURE_HANDLER_WAIT_ID, kind: "attach" } as const;
  if (owner === undefined) addCallWaiter(tables, id, waiter);
  else sendToPartition(context, owner, { kind: "lookup", id, requester: { ...waiter, request: "" } });
}
