/**
 * Stores each alert receiver's position in the event table. The key is the receiver's name, so the database holds no URL, and a
 * corrected URL gets the undelivered alerts.
 */

import type { DbReader, DbTransaction } from "../database/database.ts";
import { latestEventNumber } from "../database/event-log.ts";
import { deleteRecord, getRecord, listRecords, putRecord } from "../database/named-records.ts";
import type { AlertProblem, AlertReceiverStatus } from "../model/alert-status.ts";
import { REJECTION_VISIBLE_MS } from "./delivery-policy.ts";
import type { NotificationDeps } from "./dependencies.ts";

const PREFIX = "alert-cursor/";

export interface AlertCursor {
  /** The number of the last event that needs no further attempt. The event itself may have been deleted. */
  readonly after: number;
  /** Set while the next alert waits for a retry. */
  readonly failure?: AlertProblem | undefined;
  /** The latest loss of an alert. It expires when it is read, because no further delivery may follow. */
  readonly rejection?: AlertProblem | undefined;
}

export function readAlertCursor(read: DbReader, receiver: string): Promise<AlertCursor | undefined> {
  return getRecord(read, PREFIX + receiver);
}

export function saveAlertCursor(change: DbTransaction, receiver: string, cursor: AlertCursor): Promise<void> {
  return putRecord(change, PREFIX + receiver, cursor);
}

/** Starts new receivers at the newest event, and forgets removed ones. Call this before workflows resume and add events. */
export async function reconcileAlertCursors({ database, alerts }: NotificationDeps): Promise<void> {
  const configured = (alerts?.receivers ?? []).map(({ name }) => name);
  const stored = (await listRecords(database.read, PREFIX)).map(({ name }) => name.slice(PREFIX.length));
  for (const name of stored.filter((each) => !configured.includes(each)))
    await database.change((change) => deleteRecord(change, PREFIX + name));
  for (const name of configured.filter((each) => !stored.includes(each)))
    await database.change(async (change) =>
      saveAlertCursor(change, name, { after: await latestEventNumber(change) }),
    );
}

export function readAlertReceiverStatuses(deps: NotificationDeps): Promise<readonly AlertReceiverStatus[]> {
  return Promise.all(
    (deps.alerts?.receivers ?? []).map(async ({ name }) => {
      const { failure, rejection } = (await readAlertCursor(deps.database.read, name)) ?? {};
      const isRecent = rejection !== undefined && deps.clock.now() < rejection.since + REJECTION_VISIBLE_MS;
      const problem = failure ?? (isRecent ? rejection : undefined);
      return { name, isPaused: deps.isAutomationPaused === true, ...(problem && { problem }) };
    }),
  );
}
