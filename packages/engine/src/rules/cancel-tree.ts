/** Passes a cancel to an invocation and to those that it waits for. */
import type { Failure } from "@holdfast/protocol";

import { isFifthEdition } from "../limits.ts";
import { visitCallTree, calleesOf } from "./call-tree.ts";
import { deliverCancel, hasGoneOn, holdCancel } from "./cancel-signal.ts";
import { completeInvocation } from "./completion.ts";
import { addEvent, newEvent } from "./events.ts";
import type { Fold } from "./fold.ts";
import { startAttempt } from "./next-attempt.ts";
import { cancelsCallees, usesRestateSdk } from "./restate.ts";

const CANCELLED: Failure = { code: 409, message: "cancelled" };
const REQUESTED = "Cancel was requested";
const REPEATED = "Cancel was requested again, which does not interrupt the clean-up. A kill does";

/**
 * Cancels an invocation. If it has not started, it ends now. Otherwise its handler gets the signal: a running attempt directly; a
 * suspended, paused or backing-off invocation gets an attempt at once, so that the handler can clean up. The cancel is passed on
 * to the invocations that it called and waits for, unless its handler does that itself; one-way sends are not affected.
 *
 * An invocation that was cancelled before is cleaning up. A further cancel interrupts neither it nor what it has called,
 * unless it has evidently gone on with its work. `by`: the id of the handler that cancels, if one does.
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
    addEvent(row, newEvent(fold, row, "cancel-requested", "cancelled", isRepeated ? REPEATED : REQUESTED));
    // Delivered first, because it can start an attempt, and that attempt's SDK decides who cancels the called invocations.
    if (!isRepeated) deliverCancel(fold, row);
    else if (row.id === id && usesRestateSdk(row)) holdCancel(fold, row);
    if (row.status === "backing-off" || row.status === "paused") startAttempt(fold, row);
    return isRepeated || cancelsCallees(fold, row) ? [] : calleesOf(row);
  });
}
