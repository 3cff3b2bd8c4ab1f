/**
 * Applies `cancelOn` events. A *sweep* visits the invocations of the event's topic in slices. Until it reaches an invocation,
 * that invocation has a pending stop (see `pending-stops.ts`).
 */
import { must } from "../assert.ts";
import type { CancelKey } from "../cancel-key.ts";
import type { TopicName } from "../event-rows.ts";
import type { Invocation } from "../rows.ts";
import { cancelLink, cancelLinkKey, cancelListOf, joinCancelLists } from "../tables/cancel-lists.ts";
import { topicKey } from "../tables/event-tables.ts";
import { cancelKeyOf, cancellingEvent, cancelOnOf, currentCutoff } from "./cancel-keys.ts";
import { cancelCallTree } from "./cancel-tree.ts";
import { addEvent, newEvent } from "./events.ts";
import { enterStatus, setExtras, type Fold } from "./fold.ts";
import { continueLater, spend } from "./slices.ts";

/**
 * Makes a new invocation cancellable. `key` applies unless the sender has provided a cancel key. Returns false if an event has
 * already cancelled the invocation, which has then completed.
 */
export function watchCancelEvents(fold: Fold, row: Invocation, key: string | undefined): boolean {
  const { tables } = fold;
  const cancelKey: CancelKey | undefined =
    row.extras?.cancelKey ??
    (cancelOnOf(tables, row.target) && cancelKeyOf(tables, row.target, key, currentCutoff(tables)));
  if (cancelKey === undefined) return true;
  setExtras(row, { cancelKey });
  joinCancelLists(tables.events, row);
  if (cancellingEvent(tables, row.target, cancelKey) === undefined) return true;
  // A "queued" invocation would be removed from an inbox that it never joined.
  enterStatus(fold, row, "scheduled");
  applyCancelEvents(fold, row);
  return false;
}

/** Call this when an event has been stored, before its subscribers start. */
export function startCancelSweep(fold: Fold, event: TopicName): void {
  const { events } = fold.tables;
  const topic = topicKey(event);
  if (cancelListOf(events, topic) === undefined) return;
  const head = events.cancelLinks.edit(cancelLinkKey(topic));
  if (head.sweep !== undefined) {
    head.sweep.repeats = true;
    return;
  }
  head.sweep = { next: head.next, repeats: false };
  events.editLog().cancelSweeps = (events.log.cancelSweeps ?? 0) + 1;
  continueCancelSweep(fold, topic);
}

export function continueCancelSweep(fold: Fold, topic: string): void {
  const { events, invocations } = fold.tables;
  const head = events.cancelLinks.edit(cancelLinkKey(topic));
  const sweep = must(head.sweep, "sweep of a cancel list");
  while (sweep.next !== "" || sweep.repeats) {
    const id = sweep.next;
    if (!spend(fold)) return void continueLater(fold, "event-cancels", topic);
    sweep.next = cancelLink(events, topic, id).next;
    if (id === "") sweep.repeats = false;
    else applyCancelEvents(fold, invocations.edit(id));
  }
  delete head.sweep;
  events.editLog().cancelSweeps = (events.log.cancelSweeps ?? 0) - 1;
  if (head.next === "") events.cancelLinks.delete(cancelLinkKey(topic));
}

/** Cancels an in-flight invocation if an event requires it. */
export function applyCancelEvents(fold: Fold, row: Invocation): void {
  const cancelKey = must(row.extras?.cancelKey, "cancel key");
  const event = cancellingEvent(fold.tables, row.target, cancelKey);
  if (event === undefined) return;
  setExtras(row, { cancelKey: { ...cancelKey, appliedUpTo: fold.tables.events.log.position } });
  addEvent(
    row,
    newEvent(fold, row, "cancel-requested", "cancelled", `Cancelled by the event ${event.name} ${event.id}`),
  );
  cancelCallTree(fold, row.id, "");
}
