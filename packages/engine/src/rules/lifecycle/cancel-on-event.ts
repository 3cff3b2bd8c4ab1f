/**
 * Applies `cancelOn` events. A *sweep* visits the invocations of the event's topic in slices. Until it reaches an invocation,
 * that invocation has a pending stop (see `pending-cancels-and-kills.ts`).
 */
import { must } from "../../assert.ts";
import type { CancelOnFilter } from "../../cancel-on-key.ts";
import type { EventTopicId } from "../../event-rows.ts";
import type { Invocation } from "../../rows.ts";
import {
  getCancelOnLink,
  cancelOnLinkKey,
  cancelOnListHead,
  addToCancelOnIndex,
} from "../../tables/cancel-on-index.ts";
import { topicKey } from "../../tables/event-tables.ts";
import { setCallStatus, type ApplyContext } from "../core/apply-context.ts";
import { setCancelOnFilter } from "../core/cancellation-fields.ts";
import { recordInvocationEvent } from "../core/invocation-events.ts";
import { scheduleWorkSlice, spendWorkBudget } from "../core/work-budget.ts";
import {
  cancelOnFilterFor,
  cancellingEvent,
  cancelOnEventNames,
  cancelOnCutoffNow,
} from "../events/cancel-on-filters.ts";
import { cancelCallTree } from "./cancel-tree.ts";

/**
 * Makes a new invocation cancellable. `key` applies unless the sender has provided a cancel key. Returns false if an event has
 * already cancelled the invocation, which has then completed.
 */
export function watchCancelEvents(context: ApplyContext, row: Invocation, key: string | undefined): boolean {
  const { tables } = context;
  const cancelKey: CancelOnFilter | undefined =
    row.extras?.cancelKey ??
    (cancelOnEventNames(tables, row.target) &&
      cancelOnFilterFor(tables, row.target, key, cancelOnCutoffNow(tables)));
  if (cancelKey === undefined) return true;
  setCancelOnFilter(row, cancelKey);
  addToCancelOnIndex(tables.events, row);
  if (cancellingEvent(tables, row.target, cancelKey) === undefined) return true;
  // A "queued" invocation would be removed from an inbox that it never joined.
  setCallStatus(context, row, "scheduled");
  applyCancelEvents(context, row);
  return false;
}

/** Call this when an event has been stored, before its subscribers start. */
export function startCancelOnEventSweep(context: ApplyContext, event: EventTopicId): void {
  const { events } = context.tables;
  const topic = topicKey(event);
  if (cancelOnListHead(events, topic) === undefined) return;
  const head = events.cancelLinks.edit(cancelOnLinkKey(topic));
  if (head.sweep !== undefined) {
    head.sweep.repeats = true;
    return;
  }
  head.sweep = { next: head.next, repeats: false };
  events.editLog().cancelSweeps = (events.log.cancelSweeps ?? 0) + 1;
  continueCancelOnEventSweep(context, topic);
}

export function continueCancelOnEventSweep(context: ApplyContext, topic: string): void {
  const { events, invocations } = context.tables;
  const head = events.cancelLinks.edit(cancelOnLinkKey(topic));
  const sweep = must(head.sweep, "sweep of a cancel list");
  while (sweep.next !== "" || sweep.repeats) {
    const id = sweep.next;
    if (!spendWorkBudget(context)) return void scheduleWorkSlice(context, "event-cancels", topic);
    sweep.next = getCancelOnLink(events, topic, id).next;
    if (id === "") sweep.repeats = false;
    else applyCancelEvents(context, invocations.edit(id));
  }
  delete head.sweep;
  events.editLog().cancelSweeps = (events.log.cancelSweeps ?? 0) - 1;
  if (head.next === "") events.cancelLinks.delete(cancelOnLinkKey(topic));
}

/** Cancels an in-flight invocation if an event requires it. */
export function applyCancelEvents(context: ApplyContext, row: Invocation): void {
  const cancelKey = must(row.extras?.cancelKey, "cancel key");
  const event = cancellingEvent(context.tables, row.target, cancelKey);
  if (event === undefined) return;
  setCancelOnFilter(row, { ...cancelKey, appliedUpTo: context.tables.events.log.position });
  const message = `Cancelled by the event ${event.name} ${event.id}`;
  recordInvocationEvent(context, row, "cancel-requested", "cancelled", message);
  cancelCallTree(context, row.id, "");
}
