/**
 * Sends alerts in the order of their events. The object's key is the receiver's name, so a failing receiver delays no other.
 *
 * Crash argument: the cursor passes an event only after the receiver's response. A repeated alert has the same ID.
 */

import { object } from "@holdfast/sdk/v1";
import type { AlertDestination, AlertMessage } from "@holdfast/server";

import { readAlertCursor, saveAlertCursor, type AlertCursor } from "./alert-cursors.ts";
import { alertOfEvent, readEventsForAlerts } from "./alert-messages.ts";
import { DELIVERY_BATCH_SIZE, DELIVERY_OPTIONS, DELIVERY_RETRY_MS } from "./delivery-policy.ts";
import type { NotificationDeps } from "./dependencies.ts";

const EVENT_PAGE_SIZE = 200;

export function defineAlertObject(deps: NotificationDeps) {
  return object("alerts", DELIVERY_OPTIONS, {
    deliver: async (ctx): Promise<void> => {
      for (let count = 1; count <= DELIVERY_BATCH_SIZE; count++) {
        const canContinue = await ctx.run(`deliver ${count}`, ({ signal }) =>
          deliverNext(deps, ctx.key, signal),
        );
        if (!canContinue) return;
      }
    },
  });
}

/**
 * Returns the next event with an alert, or the end of a full page without one. Other events therefore cause few writes.
 * If the event of a failed alert has been deleted, the cursor's own position is due, which clears the failure.
 */
export async function findDueAlert(
  { database, clock, alerts, isAutomationPaused }: NotificationDeps,
  receiver: string,
): Promise<{ readonly seq: number; readonly message?: AlertMessage } | undefined> {
  if (alerts === undefined || isAutomationPaused === true) return undefined;
  const cursor = await readAlertCursor(database.read, receiver);
  if (cursor === undefined || clock.now() < (cursor.failure?.retryAt ?? 0)) return undefined;
  const events = await readEventsForAlerts(database.read, cursor.after, EVENT_PAGE_SIZE);
  for (const event of events) {
    const message = alertOfEvent(event, alerts.dashboardUrl);
    if (message !== undefined) return { seq: event.seq, message };
  }
  return events[EVENT_PAGE_SIZE - 1] ?? (cursor.failure && { seq: cursor.after });
}

/** Returns false if nothing is due. */
async function deliverNext(deps: NotificationDeps, name: string, signal: AbortSignal): Promise<boolean> {
  const receiver = deps.alerts?.receivers.find((each) => each.name === name);
  const due = await findDueAlert(deps, name);
  if (receiver === undefined || due === undefined) return false;
  const result = due.message && (await receiver.send(due.message, signal));
  signal.throwIfAborted();
  await deps.database.change(async (change) => {
    const cursor = await readAlertCursor(change, name);
    if (cursor === undefined) return;
    await saveAlertCursor(change, name, cursorAfter(cursor, due.seq, result, deps.clock.now()));
  });
  return true;
}

function cursorAfter(
  before: AlertCursor,
  seq: number,
  result: Awaited<ReturnType<AlertDestination["send"]>> | undefined,
  now: number,
): AlertCursor {
  const { outcome, error: message = "", retryAfterMs = 0 } = result ?? {};
  if (outcome !== "failed")
    return { after: seq, rejection: outcome === "rejected" ? { message, since: now } : before.rejection };
  const retryAt = now + Math.max(DELIVERY_RETRY_MS, retryAfterMs);
  return { ...before, failure: { message, since: before.failure?.since ?? now, retryAt } };
}
