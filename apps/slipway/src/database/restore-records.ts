/** The restore window and the passive state. Both are rows, so they follow the data to another database and to replicas. */

import type { PassiveStatus } from "../model/passive-status.ts";
import { recordAudit } from "./audit.ts";
import type { DbReader, DbTransaction, SlipwayDb } from "./database.ts";
import { deleteRecord, getRecord, putRecord } from "./named-records.ts";

/** The setting of the last active start, in milliseconds. It lets a backup of a stopped Slipway record the setting. */
const WINDOW_RECORD = "backup/restore-window";
/** Exists exactly while the data is passive. Only a restore creates it. */
const PASSIVE_RECORD = "backup/passive";

/** Returns one row if the data is passive. For readers that have no `SlipwayDb`. */
export const SELECT_PASSIVE_RECORD = `SELECT name FROM named_record WHERE name = '${PASSIVE_RECORD}'`;

export function readRestoreWindowMs(read: DbReader): Promise<number | undefined> {
  return getRecord(read, WINDOW_RECORD);
}

export async function saveRestoreWindowMs(
  database: SlipwayDb,
  ms: number | undefined,
  onWarning: (message: string) => void,
): Promise<void> {
  if ((await readRestoreWindowMs(database.read)) === ms) return;
  if (ms === undefined)
    onWarning(
      "The data had a restore window, but restoreWindow is not set. A copy that is restored from a later backup will act as production. Set restoreWindow, and restart Slipway",
    );
  await database.change((change) =>
    ms === undefined ? deleteRecord(change, WINDOW_RECORD) : putRecord(change, WINDOW_RECORD, ms),
  );
}

export function readPassiveStatus(read: DbReader): Promise<PassiveStatus | undefined> {
  return getRecord(read, PASSIVE_RECORD);
}

export function markPassive(change: DbTransaction, status: PassiveStatus): Promise<void> {
  return putRecord(change, PASSIVE_RECORD, status);
}

/** Ends the passive state. Does nothing if the data is active. */
export async function markActive(change: DbTransaction, actor: string, at: number): Promise<void> {
  const status = await readPassiveStatus(change);
  if (status === undefined) return;
  await deleteRecord(change, PASSIVE_RECORD);
  await recordAudit(change, { at, actor, action: "activate", target: "all data", detail: { ...status } });
}
