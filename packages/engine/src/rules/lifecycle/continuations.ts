/**
 * A restart from the failed step *continues* its original, and is the same work. It joins the original's call group, and
 * starts after the original's failure handler. `newestContinuation` finds it for cancellations, signals and idempotency keys.
 */
import type { RestartContinuation } from "../../log-record.ts";
import type { Invocation } from "../../rows.ts";
import { addCallWaiter } from "../calls/waiters.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { watchReplacements, callGroupKey } from "../dispatch/call-groups.ts";
import { FAILURE_HANDLER_WAIT_ID } from "../dispatch/held-restarts.ts";
import { sendToPartition } from "../partitions/partition-outbox.ts";
import { holdsIdempotencyKey } from "../restarts/failure-retention.ts";

/** Call before the restart is admitted. */
export function continueOriginal(
  context: ApplyContext,
  original: Readonly<Invocation>,
  row: Invocation,
  { startsAfter }: RestartContinuation,
): void {
  setExtras(row, { isContinuation: true, inheritsKey: holdsIdempotencyKey(original) || undefined });
  if (callGroupKey(original) !== undefined) {
    const { singleton, debounceMs, group } = original.extras?.queueing ?? {};
    const options = {
      ...(singleton && { singleton }),
      ...(debounceMs && { debounceMs }),
      ...(group !== undefined && { group }),
    };
    setExtras(row, { queueing: { ...row.extras?.queueing, ...options } });
    watchReplacements(context.tables, row);
  }
  if (startsAfter !== undefined) awaitFailureHandler(context, row, startsAfter);
}

/** The wait is an attach without a command. `endFailureHandlerWait` receives its result. */
function awaitFailureHandler(context: ApplyContext, row: Invocation, id: string): void {
  const { tables } = context;
  const owner = tables.partitions.remoteOwnerOf(id);
  if (owner === undefined && tables.inFlight(id) === undefined) return;
  setExtras(row, { startsAfter: id });
  const waiter = { id: row.id, completionId: FAILURE_HANDLER_WAIT_ID, kind: "attach" } as const;
  if (owner === undefined) addCallWaiter(tables, id, waiter);
  else sendToPartition(context, owner, { kind: "lookup", id, requester: { ...waiter, request: "" } });
}
