/** Propagates a cancellation to an invocation and to the callees that it is waiting for. */
import type { Failure } from "@holdfast/protocol";

import { isFifthEdition } from "../limits.ts";
import { visitCallTree, calleesOf } from "./call-tree.ts";
import { deliverCancel, hasGoneOn, holdCancel } from "./cancel-signal.ts";
import { completeInvocation } from "./completion.ts";
import { addEvent, newEvent } from "./events.ts";
import type { Fold } from "./fold.ts";
import { startAttempt } from "./next-attempt.ts";
import { cancelsCallees, usesRestateSdk } from "./restate.ts";
import { cancelRepeatedMessage, cancelRequestedMessage } from "./stored-messages.ts";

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
  visitCallTree(fold, id, (row) => {
    if (row.attempt === 0) {
      completeInvocation(fold, row, { kind: "failure", failure: CANCELLED });
      return [];
    }
    const isRepeated =
      row.cancelledInAttempt > 0 &&
      isFifthEdition(fold.tables.settings) &&
      (row.id === by || !hasGoneOn(fold, row));
    const { settings } = fold.tables;
    const message = isRepeated ? cancelRepeatedMessage(settings) : cancelRequestedMessage(settings);
    addEvent(row, newEvent(fold, row, "cancel-requested", "cancelled", message));
    // Deliver first, because delivery can start an attempt, and that attempt's SDK determines who cancels the callees.
    if (!isRepeated) deliverCancel(fold, row);
    else if (row.id === id && usesRestateSdk(row)) holdCancel(fold, row);
    if (row.status === "backing-off" || row.status === "paused") startAttempt(fold, row);
    return isRepeated || cancelsCallees(fold, row) ? [] : calleesOf(row);
  });
}
