/**
 * Recognizes a shared log that was copied to another database or name with the backend's own tools. Such a copy has the ID of the
 * original, whereas `holdfast log copy` creates a log with a new ID.
 */

import {
  readRestoreHistory,
  afterRestore,
  type DocumentChange,
  documentRowKey,
  RESTORE_DOCUMENT,
  type Tables,
} from "@holdfast/engine";

const DOCUMENT = "restore/location";

/** Field names are stored on disk. See `SharedLogStore.location`. */
export type LogLocation = { readonly logId: string; readonly location: string };

/** Returns true if data with a restore window was last active at another location of the same log. */
export function isCopiedLog(tables: Tables, current: LogLocation | undefined): boolean {
  if (current === undefined || (tables.settings.restoreWindowMs ?? 0) === 0) return false;
  const text = tables.documents.get(documentRowKey(DOCUMENT))?.text;
  if (text === undefined) return false;
  const { logId, location } = JSON.parse(text) as LogLocation;
  return logId === current.logId && location !== current.location;
}

/** Returns the change that every start with a restore window stores. */
export function locationChange({ logId, location }: LogLocation): DocumentChange {
  return { key: DOCUMENT, text: JSON.stringify({ logId, location }) };
}

/** Returns the change that makes a copied log passive. Like a restore, the copy lacks what the original did later. */
export function copiedLogChange(tables: Tables, now: number): DocumentChange {
  const copiedAt = tables.meta.now;
  const restore = { now: Math.floor(now), backupAt: copiedAt, lostFrom: copiedAt, isActive: false };
  return { key: RESTORE_DOCUMENT, text: JSON.stringify(afterRestore(readRestoreHistory(tables), restore)) };
}
