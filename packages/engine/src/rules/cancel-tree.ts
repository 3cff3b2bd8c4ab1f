/** Propagates a cancellation to an invocation and to the callees that it is waiting for. */
import type { Failure } from "@holdfast/protocol";

import { isFifthEdition, isSeventhEdition } from "../limits.ts";
import type { Invocation } from "../rows.ts";
import { calleesOf, fitsInRecord, stopTasks, visitCallTree } from "./call-tree.ts";
import { deliverCancel, hasGoneOn, holdCancel } from "./cancel-signal.ts";
import { completeInvocation } from "./completion.ts";
import { deliverPending } from "./deliveries.ts";
import { addEvent, newEvent } from "./events.ts";
import type { Fold } from "./fold.ts";
import { startAttempt } from "./next-attempt.ts";
import { cancelsCallees, usesRestateSdk } from "./restate.ts";
import { cancelRepeatedMessage, cancelRequestedMessage } from "./stored-messages.ts";
import { deferTasks, pushTasks, type TaskStack } from "./tasks.ts";
import { isUnreached } from "./unreached.ts";

const CANCELLED: Failure = { code: 409, message: "cancelled" };

/**
 * Cancels an invocation. An invocation that has not started completes immediately. Otherwise, its handler receives the
 * cancel signal. A running attempt receives the signal directly. A suspended, paused or backing-off invocation gets a new
 * attempt immediately, so that the handler can clean up. The cancellation propagates to the callees that the invocation is
 * waiting for, unless the handler's SDK cancels them itself. One-way sends are not affected.
 *
 * An invocation that was already cancelled is assumed to be cleaning up. A repeated cancellation interrupts neither the
 * invocation nor its callees, unless the handler has evidently continued its work. `by` is the id of the cancelling
 * invocation, if there is one.
 */
export function cancelCallTree(fold: Fold, id: string, by: string): void {
  if (fitsInRecord(fold, id, (row, limit) => calleesOf(fold.tables, row, limit))) {
    visitCallTree(fold, id, (row) => cancel(fold, row, by, row.id === id));
    return;
  }
  const callees = cancel(fold, fold.tables.invocations.edit(id), by, true);
  deferTasks(fold, stopTasks("cancel", id, callees), { stopped: id, by });
}

/** Runs a `cancel` task. */
export function cancelCallee(fold: Fold, stack: TaskStack, id: string, by: string): void {
  const known = fold.tables.invocations.get(id);
  if (known === undefined || known.status === "completed") return;
  const callees = cancel(fold, fold.tables.invocations.edit(id), by, false);
  pushTasks(fold, stack, stopTasks("cancel", id, callees), { stopped: id, by });
}

/**
 * Cancels one invocation, and returns the callees to cancel. They are listed in the record that delivers the signal, so they
 * never include the calls of the handler's cleanup.
 */
function cancel(fold: Fold, row: Invocation, by: string, isRoot: boolean): string[] {
  if (isUnreached(row)) {
    // A restart can have callees before its first attempt.
    const callees = isSeventhEdition(fold.tables.settings) ? calleesOf(fold.tables, row) : [];
    completeInvocation(fold, row, { kind: "failure", failure: CANCELLED });
    return callees;
  }
  deliverPending(fold, row.id);
  const isRepeated =
    row.cancelledInAttempt > 0 &&
    isFifthEdition(fold.tables.settings) &&
    (row.id === by || !hasGoneOn(fold, row));
  const { settings } = fold.tables;
  const message = isRepeated ? cancelRepeatedMessage(settings) : cancelRequestedMessage(settings);
  addEvent(row, newEvent(fold, row, "cancel-requested", "cancelled", message));
  // Deliver first, because delivery can start an attempt, and that attempt's SDK determines who cancels the callees.
  if (!isRepeated) deliverCancel(fold, row);
  else if (isRoot && usesRestateSdk(row)) holdCancel(fold, row);
  if (row.status === "backing-off" || row.status === "paused") startAttempt(fold, row);
  return isRepeated || cancelsCallees(fold, row) ? [] : calleesOf(fold.tables, row);
}
